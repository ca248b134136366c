// Package api has the requests, responses and error codes of Weir's REST API, and its Go client.
//
// The server, package web, generates the OpenAPI description from these types. Each operation in it has a method of
// Client with the same name. A field with the tag query is a query parameter, and a struct without such fields is a
// JSON body. Wherever a method takes a job, it is the job's id, or a pipeline's name for its newest job.
//
// Concurrency: a Client may be used by many goroutines. Durability: none.
package api
