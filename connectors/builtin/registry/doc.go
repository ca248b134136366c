// Package registry lists Weir's connectors. Its caller passes in the two heaviest parts, which are the object stores
// and the MySQL drivers. Package builtin passes in both.
//
// Concurrency: each call returns new drivers, which belong to the caller. Durability: none.
package registry
