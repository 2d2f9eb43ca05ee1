// The files that a node serves at its HTTP address. The compiler copies them into the program.
//
// SwiftPM's own `embedInCode` makes a Swift literal of each byte, which compiles slowly.

// Returns the UTF-8 text of the file with this name, or NULL if there is no such file.
const char *ctenon_site_file(const char *name);
