// Package logic has the logic tests: expressions and queries with recorded answers, each of which runs as batch SQL, as
// a view, in a flow and as a table rule. README.md describes the files and the flags.
//
// Concurrency: each file has its own lake and session. Durability: none.
package logic
