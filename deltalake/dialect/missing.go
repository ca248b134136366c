package dialect

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
)

// missingFunctions are those of Spark 4.2 that Weir lacks. The names are patterns of path.Match.
var missingFunctions = []struct{ names, advice string }{
	{"hll_* theta_* tuple_*", "count distinct values with count(DISTINCT x) or bitmap_construct_agg"},
	{"kll_* histogram_numeric", "use percentile or width_bucket"},
	{"approx_top_k* count_min_sketch", "use GROUP BY with count(*)"},
	{"current_time make_time time time_diff time_from_* time_to_* time_trunc to_time try_to_time",
		"use timestamps, because there is no type TIME"},
	{"collate", "compare the results of lower"},
	{"schema_of_avro from_protobuf to_protobuf", "set the format of the source or the sink"},
	{"java_method reflect try_reflect st_*", "declare a Python function"},
	{"input_file_* spark_partition_id current_path version measure", "leave it out"},
	{"try_make_interval", "use make_ym_interval or make_dt_interval"},
	{"user", "use current_user"},
	{"sentences", "use split"},
	{"vector_avg vector_sum", "use posexplode and GROUP BY"},
}

// adviceFor says what to do about a name that is no scalar function.
func adviceFor(name string) string {
	if catalog().functions[name] == nil {
		for _, m := range missingFunctions {
			for pattern := range strings.FieldsSeq(m.names) {
				if ok, err := path.Match(pattern, name); ok && err == nil {
					return "this function of Spark is not supported; " + m.advice
				}
			}
		}
		if meant := cmp.Or(misspelled(name, true), misspelled(name, false)); meant != "" {
			return "did you mean " + meant + "?"
		}
	}
	return "docs/reference/functions.md lists the functions"
}

// misspelled returns the function of which a name is a likely typo, or nothing. The two begin alike, and differ
// in one letter, in the order of two, or in two letters if they are long. scalar leaves out all other kinds.
func misspelled(name string, scalar bool) (meant string) {
	letters, least := []rune(name), int64(3)
	for _, known := range slices.Sorted(maps.Keys(catalog().functions)) {
		if len(name) < 4 || known[0] != name[0] || scalar && !catalog().functions[known].isScalar() {
			continue
		}
		others := []rune(known)
		swapped := slices.Equal(slices.Sorted(slices.Values(letters)), slices.Sorted(slices.Values(others)))
		if d := editDistance(letters, others); d < least && (d == 1 || swapped || len(name) >= 10) {
			meant, least = known, d
		}
	}
	return meant
}
