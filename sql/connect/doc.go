// Package connect serves package sql to the clients of Spark Connect, such as pyspark-client.
//
// It has no evaluator, functions or type rules. Package frames turns a plan into a syntax tree, which is printed and
// runs as a statement in Spark's dialect. So grants, the query history and the audit log apply as to any statement.
//
//	server.go, sessions.go  logins, and the life of sessions
//	operation.go            executions, which outlast the calls that read them
//	dispatch.go             which file handles a relation or a command
//	request.go              what those files use to run SQL
//
// Concurrency: each call and each execution has a goroutine. They take turns at a session's engine, in session.do.
// Durability: that of package sql. Sessions end with the process.
package connect
