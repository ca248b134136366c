// Package advice adapts the commands that messages advise to a project.
//
// Connectors and the engine do not know who has deployed a job, and a worker may be of an earlier release. So they
// advise the commands for a single job, and whoever shows their message to the user of a project passes it through
// this package. No behaviour depends on the result. A test checks it against the messages in the source.
// It sees only text, so it also adapts a command within a record that a message quotes.
//
// Concurrency: all functions are pure. Durability: none.
package advice
