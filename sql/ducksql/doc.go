// Package ducksql prints a query of the Spark or Flink dialect as DuckDB's SQL with the same meaning.
//
// It prints the tree of package resolve, from which streaming jobs are planned too, and resolves no name itself. An
// operation is printed as DuckDB's own only where that is known to give the same value. Any other becomes a Callback,
// by which DuckDB calls the evaluator of package expr.
//
// The text of each value has exactly the DuckDB type that TypeName gives its type. An interval is a BIGINT of months
// or microseconds, and a variant is the struct of its bytes. The session's time zone must be UTC.
//
// A new construct belongs here:
//
//	scalar function or operator  nowhere; native.go makes it faster
//	aggregate function           group.go
//	window function              over.go
//	clause or item of FROM       package resolve, and from.go only for a new kind of node
//	statement                    a caller prints the statement's queries; the printer's methods print its expressions
//
// The package does no I/O and needs no cgo. Package callback registers the callbacks with DuckDB.
package ducksql
