/// The user's statements about a file. The reader infers each option that is nil.
package struct ReadOptions: Sendable {
    /// The meaning of quotes and backslashes in a table.
    package enum Dialect: String, CaseIterable, Sendable {
        /// The TSV of `tenon export`: backslashes escape, and only a line feed ends a line.
        case export
        /// Quotes enclose cells as in RFC 4180, and backslashes are text.
        case quoted
        /// Quotes and backslashes are text.
        case plain
        /// The text format of PostgreSQL's `COPY`.
        case postgres
        /// The CSV format of PostgreSQL's `COPY`: an empty cell without quotes is NULL.
        case postgresCSV = "postgres-csv"
        /// MySQL's `INTO OUTFILE` without quotes.
        case mysql
        /// MySQL's `INTO OUTFILE` with commas, and with `ENCLOSED BY '"'`.
        case mysqlCSV = "mysql-csv"
        /// The output of `mysql --batch`.
        case mysqlBatch = "mysql-batch"
    }

    /// Doubtful data that the user accepts, and that no other option describes.
    package enum Acceptance: String, CaseIterable, Sendable {
        /// Of records with one key, the last one stays.
        case repeatedKeys = "repeated-keys"
        /// Records whose lifetime has ended are skipped.
        case expired
        case roundedKeys = "rounded-keys"
        case invisibleCharacters = "invisible-characters"
        /// The named encoding applies, although the file is also valid UTF-8.
        case encoding
    }

    /// The path of the file. Its extension hints at the format.
    package var path = ""
    package var format: TransferFormat?
    /// A name that iconv knows. A byte order mark takes precedence.
    package var encoding: String?
    package var dialect: Dialect?
    package var delimiter: UInt8?
    /// The name of the column with the keys, or its number from 1.
    package var key: String?
    /// The columns whose cells follow in each key, each behind a slash.
    package var furtherKeys: [String] = []
    /// The name of the column with the values, or its number from 1.
    package var value: String?
    package var hasHeader: Bool?
    /// Whether spaces around unquoted cells are removed, and the marks of ``CellGuards``.
    package var trims: Bool?
    /// Whether rows may have fewer or more cells than the header.
    package var isRagged: Bool?
    /// Whether totals and notes are skipped.
    package var skipsNotes: Bool?
    /// Whether each key of a table ends with the number of its line.
    package var appendsLine = false
    /// The name of the JSON member whose array has the records.
    package var records: String?
    /// Whether each member of a JSON object is a record, with its name as the key.
    package var readsMembers = false
    package var accepted: Set<Acceptance> = []
    /// The number of lines at the start that are ignored.
    package var skippedLines = 0
    package var keepsLifetimes = true

    package init() {}

    /// The named format, or else the format of the file's extension.
    var likelyFormat: TransferFormat? {
        format ?? path.split(separator: ".").last.flatMap { TransferFormat(name: String($0)) }
    }

    /// Whether an option has a meaning only for tables.
    package var describesTable: Bool {
        delimiter != nil || hasHeader == true || trims == true || isRagged == true
            || skipsNotes == true || appendsLine
    }

    /// Whether the records have the columns of an export, so that `expiresAt` is a lifetime.
    var usesOwnColumns: Bool {
        key == nil && value == nil || key == "key" && value == "value" && furtherKeys.isEmpty
    }

    /// Whether an option has a meaning only for JSON.
    var describesJSON: Bool { records != nil || readsMembers }

    /// The syntax of the named dialect; nil unless a database has written the file.
    var dump: DumpSyntax? { dialect.flatMap(DumpSyntax.init) }
}
