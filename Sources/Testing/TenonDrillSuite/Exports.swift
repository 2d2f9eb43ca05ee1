// The drills of this module build on the library, with its client and its cluster.
@_exported public import TenonDrills
