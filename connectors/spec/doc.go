// Package spec describes connectors as data: their options, abilities, delivery guarantees, datasets and drivers.
//
// Each connector has one Spec, in its own folder, and a Registry holds the Specs of a program. The checks of flow files,
// the JSON Schema, the reference pages, the tables of drivers and the drivers' own option checks all derive from it.
//
// A front end, such as a flow file, turns what its user wrote into Values. Source.Open and Sink.Open check the Values
// and translate them into the options that a job's graph stores and a driver reads. Package scan reads an opened source.
//
// Concurrency: Specs and Registries are immutable. Durability: none, but stored graphs contain the Kind of a connector
// and the stored names of its options, so these must never change.
package spec
