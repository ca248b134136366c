// Package streaming compiles SQL into the plans of streaming jobs. docs/reference/streaming-sql is the manual.
//
// Compile reads a file: its settings, its tables with their connectors, its views and its INSERT statements.
//
// Package resolve gives each query its meaning. The files lower*.go turn its typed tree into logical nodes of package
// plan, and package optimize then chooses the streaming operators. Columns of nodes are named after what they hold,
// never after aliases, so that renaming does not change a plan. Errors are of type *syntax.Error.
//
// The package does no I/O and needs no cgo. Calls share nothing.
package streaming
