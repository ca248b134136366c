// Package index answers lookups by key from local copies of Delta tables.
//
// A server has one Set. It reads the declarations from the catalog, and keeps a Pebble store for each index that has a
// lag bound. A follower compares the table's newest version with the stored one, file by file. It reads only new data
// files and deletion vectors, so the table's retention does not matter. store.go has the layout.
//
// The lag of an index is the time since the start of the last request that showed its version to be the newest. That
// needs no trust in a writer's clock. A lookup beyond its bound gets no answer, and the caller reads the table.
//
// The package checks no grants.
//
// Concurrency: a Set is safe for concurrent use, and a Handle belongs to one goroutine. Each index has one goroutine
// that writes. Lookups read a Pebble snapshot meanwhile.
//
// Durability: after a crash, a store has the rows of the version that it names, or it names none and is built again.
// Its folder can be deleted whenever no server uses it.
package index
