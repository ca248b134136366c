package connect

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/sql/connect/wire"
)

// ioOptions are the options of a reader or writer that have not been used yet, by their names in lower case.
type ioOptions map[string]string

func newIOOptions(given map[string]string) ioOptions {
	o := ioOptions{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		o[strings.ToLower(name)] = given[name]
	}
	return o
}

// take removes an option, and returns its value or "".
func (o ioOptions) take(name string) string {
	defer delete(o, strings.ToLower(name))
	return o[strings.ToLower(name)]
}

// flag is take for an option that is false by default.
func (o ioOptions) flag(name string) (bool, error) {
	value := strings.ToLower(o.take(name))
	if value != "" && value != "true" && value != "false" {
		return false, wire.Errorf(wire.IllegalArgumentException, "", "the option %s is true or false, not %q", name, value)
	}
	return value == "true", nil
}

// discard removes options that cannot change a result. Blanks separate their names.
func (o ioOptions) discard(names string) {
	for name := range strings.FieldsSeq(names) {
		o.take(name)
	}
}

// csvOnlyOptions are those that scripts also give to other formats, for which Spark ignores them.
const csvOnlyOptions = "header inferSchema sep delimiter quote escape "

// refuseRest fails if an option is left.
func (o ioOptions) refuseRest(purpose string) error {
	if len(o) == 0 {
		return nil
	}
	names := strings.Join(slices.Sorted(maps.Keys(o)), ", ")
	return wire.Unsupported("the option "+names+" for "+purpose, "remove it, or "+wire.UseSpark)
}

// sourceFormat returns the short name of a format, or that of the default.
func (r *request) sourceFormat(given string) string {
	if given == "" {
		given, _ = r.config.get("spark.sql.sources.default")
	}
	return strings.TrimPrefix(strings.ToLower(given), "com.databricks.spark.")
}
