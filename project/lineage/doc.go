// Package lineage finds out which datasets and columns jobs and tasks read and write, and follows them through a
// project.
//
// A column comes from the columns that its values are computed from. Those that only choose, join or group rows do not
// count, but their datasets are inputs. The column [AnyColumn] stands for columns whose names are not known.
//
// Concurrency: the package does no I/O, and calls share nothing.
package lineage
