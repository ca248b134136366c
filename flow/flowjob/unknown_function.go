package flowjob

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/dialect"
)

// absentFunctions are functions that other SQL dialects have and flows lack, with what to use instead.
var absentFunctions = []struct{ names, instead string }{
	{"now current_timestamp current_date current_time curdate localtimestamp getdate sysdate today proctime",
		"expressions cannot read the clock; use a time from the record, or tick() in a select if the source has one"},
	{"rand random randn uuid newid gen_random_uuid monotonically_increasing_id",
		"expressions cannot generate random values; derive an id from the record, as in md5(concat(a, b))"},
	{"explode unnest posexplode explode_outer", "an expression gives one value; make a row of each element with an each step"},
	{"count sum avg min max mean stddev",
		"an expression sees one row; aggregate rows in a window step, or compare values with greatest and least"},
}

// unknownFunction says what to write in place of a function that does not exist. It suggests a name only for a
// likely typo: a function of another dialect is often one letter away from an unrelated one, as now is from pow.
func unknownFunction(name string) string {
	for _, f := range absentFunctions {
		if slices.Contains(strings.Fields(f.names), name) {
			return f.instead
		}
	}
	if meant := dataflow.Misspelled(name, slices.Sorted(maps.Keys(dialect.FlowKernels()))); meant != "" {
		return fmt.Sprintf("did you mean %q?", meant)
	}
	return "docs/reference/functions.md lists the functions"
}
