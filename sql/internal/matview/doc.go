// Package matview turns the definition of a materialized view into a batch query, and runs REFRESH MATERIALIZED VIEW.
//
// Concurrency: a Refresher belongs to the goroutine of its session. Durability: a refresh is one commit.
package matview
