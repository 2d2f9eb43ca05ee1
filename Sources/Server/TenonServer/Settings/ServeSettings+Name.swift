import TenonCore
import TenonText

extension ServeSettings {
    /// Refuses a name that would be several words for scripts, or that a terminal cannot show.
    ///
    /// A node cannot change its name, so a folder that already has such a name still opens.
    package func checkNameOfNewNode() throws(SettingError) {
        let shown = TerminalText.field(name)
        guard shown != name || name.contains(where: \.isWhitespace),
            (try? PosixFileSystem().exists(data + "/node")) != true
        else { return }
        throw SettingError(
            setting: "name",
            problem: "\"\(shown)\" has a space or an invisible character: choose a name like n1")
    }
}
