// Package syntax is Weir's one SQL lexer, parser, syntax tree and printer.
//
// Parse, ParseQuery, ParseExpr, ParseType and ParseColumns turn text into a tree of plain structs, each of which
// knows its Span in the text. Walk visits a tree, Rewrite makes a changed copy, and Print writes it as SQL.
//
// A Dialect decides how names, strings and operators are written and how tightly operators bind. What a literal,
// an operator, a type or a function means is left to whoever binds the tree.
//
// The grammar covers less than DuckDB's. In that dialect a statement, a query, or a condition or value of a
// writing statement that does not parse becomes a Raw node, so that DuckDB can judge it.
//
// The statements and clauses of streaming SQL, which are Flink's and Spark's, are read in the dialects Spark and
// Flink only. ParseScript reads a whole file of them.
//
// The package does no I/O and imports only the standard library. Trees are not changed after parsing and may be
// shared between goroutines.
package syntax
