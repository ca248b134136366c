// Package codectest draws random types and values for the tests of the codecs.
//
// Concurrency: the functions keep no state.
//
// Durability: none.
package codectest
