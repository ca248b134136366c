// Package expr reads SQL expressions and computes them over batches of columns.
//
// Parse makes an Expr of a text; With gives its parameters (:name) values, and Compile makes a Program for the
// columns of a schema. A Program runs column by column: Rows filters, Truths answers a condition with SQL's three
// truth values, Column computes values, whose type Expr.Type tells. By TableRules what has no result is null, as Delta's constraints and
// generated columns want it; in ANSI mode it is an error.
//
// Compile chooses a kernel for each operation from the static types of its operands. Kernels loop over 1,024 rows at a
// time and allocate nothing per row. Values without a static type, such as those of variants, are computed row by row.
//
// Functions can be added, as a Kernel or with a Row of their own: Builtin returns those of Spark that Delta's tables use, and Functions.Parse reads
// expressions that call others too.
//
// Expressions, functions and programs are immutable and may be shared between goroutines.
package expr
