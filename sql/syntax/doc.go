// Package syntax is the public name of the SQL parser, whose types appear in the signatures of deltalake/expr. It has
// only aliases. The code and its documentation are in internal/syntax, which Weir's own packages import.
//
// Concurrency, durability: as in internal/syntax.
package syntax
