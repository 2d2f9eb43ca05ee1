// The server and the simulator see a node as one module. Its parts show only their interfaces.
@_exported public import TenonNodeBase
@_exported public import TenonPeers
@_exported public import TenonReplica
@_exported public import TenonRequestGate
