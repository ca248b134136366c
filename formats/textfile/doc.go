// Package textfile reads files of records - CSV, JSON Lines, plain lines - as people,
// programs and spreadsheets save them.
//
// A Text is the text of a file in UTF-8, whatever its compression and encoding. Its
// Form says how records are written there: what ends a line, what separates cells,
// where the header is and which column holds what. A Dialect cuts text into records
// and these into cells. What can be read in two ways is an error with its cure, not a
// guess.
//
// Offsets count bytes of the text, so that a reader can go on behind any record. They
// are the file's own offsets where the file is neither packed nor in another encoding.
//
// Concurrency: a Text belongs to one goroutine; a Form and a Dialect are values that
// do not change. Durability: none.
package textfile
