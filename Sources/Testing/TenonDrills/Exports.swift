// Drills in other packages also need a client and a cluster. These exports save two imports.
@_exported public import TenonClient
@_exported public import TenonLocalCluster
