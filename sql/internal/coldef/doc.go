// Package coldef reads and prints the definitions of a table's columns: their types, defaults and generated values.
//
// Concurrency: it has no state. Durability: none.
package coldef
