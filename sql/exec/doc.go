// Package exec lowers a logical plan of package plan to operators of a stream.Graph. It only walks the plan, and the
// packages below it add the operators of each node:
//
//	source, sink   read inputs and write results, with the connectors that endpoint opens
//	calc           filters, projections and other steps without keyed state
//	join           joins of all kinds
//	aggregate      GROUP BY, with and without windows
//	order          top-n, sorting, OVER and MATCH_RECOGNIZE
//	window         the assignment of rows to windows
//	external       calls of services, databases, scripts and Python
//	changelog      upserts, duplicates and net changes
//	clockfilter    results that change as time passes
//
// They are built on operator (the error policy, late and packed rows), rowkey (keys) and btree (large keyed state).
//
// A job manager stores the operators and edges of a running job, and a newer task manager must find the same ones
// when it lowers the job's plan again. The names and the order of the operators that a node becomes are therefore
// part of the stored format, as are the names of states and side outputs and the texts that are passed to Keeps.
//
// The schemas of state and of exchanged rows have the Go names of structs and of their exported fields, but not their
// packages. Such a type may move, but neither it nor those fields may be renamed. If another package needs one, it gets
// an exported alias. Each is marked as stored, and a test named TestStoredSchemas fails if it changes.
package exec
