// Package batches has the Python module that runs foreachBatch and the sink console in the process of a script.
//
// Concurrency: it is only read. Durability: none.
package batches

import _ "embed"

// Module is the text of weir_batches.py. A launcher calls its function install before the script.
//
//go:embed weir_batches.py
var Module string
