// Package resolve gives the names of a query their meaning.
//
// Concurrency: calls share nothing. Durability: none.
package resolve
