// Package protofile compiles the text of .proto files. It is a package of its own because the compiler is large,
// and only readers of a schema registry need it.
//
// Concurrency: the functions keep no state.
//
// Durability: none.
package protofile
