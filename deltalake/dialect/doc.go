// Package dialect gives expressions their meaning, and has the catalog of all built-in functions.
//
// The binder gets syntax trees whose names are resolved to the columns of a schema, checks their types, and returns
// expressions of package expr. Casts, result types, the mode and the time zone are explicit in those, so nothing after
// the binder needs to know the Scope. Errors are a *syntax.Error.
//
// A Dialect is a row of named rules (rules.go). A function is one entry of the catalog (catalog.go), in the file of its
// family, such as text.go or arrays.go. The entry yields its binding, its kernel, its nullability, its column name, its
// spelling in DuckDB and its row in docs/reference/functions.md.
//
// Concurrency: everything is immutable and safe for concurrent use. The catalog is built when it is first needed.
//
// Durability: the package does no I/O. Stored plans have the names of dialects and kernels, so each name keeps its
// meaning. The tree of an expression identifies the state of a job, so a released dialect keeps its trees.
package dialect
