// Package tablename parses the names of a lake's tables. Unlike package catalog, it links no object store.
//
// Concurrency: it has no state. Durability: none.
package tablename

import (
	"strings"
	"unicode/utf8"
)

// DefaultDatabase is the database of a table whose name has none.
const DefaultDatabase = "default"

// MaxBytes is the longest name of a table whose entry in the catalog a file system can hold.
const MaxBytes = 250

// Split returns the database and the name of a table that is written as TABLE or DATABASE.TABLE.
func Split(table string) (database, name string, ok bool) {
	database, name, qualified := strings.Cut(table, ".")
	if !qualified {
		database, name = DefaultDatabase, table
	}
	if strings.EqualFold(database, DefaultDatabase) || strings.EqualFold(database, "main") {
		database = DefaultDatabase
	}
	plain := func(s string) bool {
		return s != "" && s[0] != '_' && len(s) <= MaxBytes && utf8.ValidString(s) && !strings.ContainsAny(s, "./\\?#%\x00")
	}
	return database, name, plain(database) && plain(name)
}
