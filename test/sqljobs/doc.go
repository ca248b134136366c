// Package sqljobs tests the statements of SQL jobs with Weir's own connectors, on a cluster in one process.
//
// It has only tests. They are apart from package sql/streaming, whose tests need no connectors and no engine.
package sqljobs
