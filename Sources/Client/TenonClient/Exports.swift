// TenonCore declares this library's keys, values, conditions and versions. With this export,
// programs import only TenonClient.
@_exported public import TenonCore
