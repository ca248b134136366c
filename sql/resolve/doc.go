// Package resolve turns the syntax of a query into a typed tree, in which columns have ids instead of names.
//
// It is the only package that knows scopes, stars, aliases, ordinals and the rules of grouping. Package dialect binds
// each expression, once. The back ends (sql/streaming, sql/ducksql and project/lineage) resolve no name.
//
// The tree has few kinds of nodes, because the resolver rewrites the other constructs:
//
//	PIVOT                       a Select with filtered aggregates
//	UNPIVOT, stack, json_tuple  a Generator over an array of structs
//	LATERAL VIEW                a lateral Join with a Generator
//	USING, NATURAL              the conditions of a Join
//	TABLESAMPLE                 a Select with a limit or a random condition
//	view, SQL table function    a Derived table
//	SQL scalar function         its body, with the arguments in place of the parameters
//	variable, parameter         its value
//
// It does not simplify, reorder or decorrelate: the names of a job's state depend on the written form of its query.
//
// Concurrency: calls share nothing, and a finished tree is immutable. Durability: none; the package does no I/O.
package resolve
