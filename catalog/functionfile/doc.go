// Package functionfile reads the SQL functions of a lake from a store that the caller has opened. Unlike package
// catalog, which writes them, it links no client of an object store.
//
// Concurrency: calls share nothing. Durability: it writes nothing.
package functionfile
