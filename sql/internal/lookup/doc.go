// Package lookup recognizes the queries that an index can answer, and computes all of them but the search:
//
//	SELECT price FROM prices WHERE shop = $1 AND sku IN ('a', 'b') ORDER BY price LIMIT 1
//	  => the keys ($1, 'a') and ($1, 'b'), and then a sort, a limit and a projection of their rows
//
// The result must be DuckDB's, with the same names, types and Go values. So the package reports no errors and converts
// nothing that could round or fail. It declines, and the caller takes the ordinary path.
//
// Concurrency: a Query is immutable, and a Plan belongs to one goroutine. Durability: none.
package lookup
