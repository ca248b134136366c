package sql

import "flag"

var rewrite = flag.Bool("rewrite", false, "record the answers in testdata again, for the tests that -run selects")

// Rewrite is the flag -rewrite for the tests of package sql_test.
var Rewrite = rewrite
