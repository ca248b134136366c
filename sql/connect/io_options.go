package connect

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/sql/connect/options"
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

// declaredOptions returns the options that the code must obey, and reports the others as package options declares them.
// Every reader and writer gets its options from here.
//
// An unknown option gets a warning, because Spark ignores it. But the client of a shared server sees no warning, and
// in an overwrite a misspelled replaceWhere would delete rows. There the option stays, for refuseRest or SQL to refuse.
func (r *request) declaredOptions(method, format string, given map[string]string, overwrites bool) (
	map[string]string, error,
) {
	obeyed := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		rule := options.Find(method, format, name, given[name])
		what := fmt.Sprintf("the option %s of %s for %s", name, method, format)
		switch unknown := rule.Effect == options.Unknown; {
		case rule.Effect == options.Refused:
			return nil, wire.Unsupported(what, rule.Reason+". Remove it, or "+wire.UseSpark)
		case rule.Effect == options.Obeyed, unknown && (overwrites || !r.server.private()):
			obeyed[name] = given[name]
		case rule.Effect == options.Warned, unknown:
			r.warnOnce(what + " has no effect: " + rule.Reason)
		}
	}
	return obeyed, nil
}

// readerOptions is declaredOptions for read and readStream.
func (r *request) readerOptions(method, format string, given map[string]string) (ioOptions, error) {
	obeyed, err := r.declaredOptions(method, format, given, false)
	return newIOOptions(obeyed), err
}

// writerOptions returns a write that has only the options of declaredOptions.
func (r *request) writerOptions(format string, m wire.Write) (_ *wire.Write, err error) {
	m.Options, err = r.declaredOptions("write", format, m.Options, m.Mode == wire.SaveOverwrite)
	return &m, err
}

// warnOnce writes to the log, which weir run prints. A plan is translated again in each action.
func (s *session) warnOnce(text string) {
	if !s.warned[text] {
		s.warned[text] = true
		s.server.Log.Warn(text)
	}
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

// discard removes options that have been applied elsewhere, or do not concern this mode. Blanks separate their names.
func (o ioOptions) discard(names string) {
	for name := range strings.FieldsSeq(names) {
		o.take(name)
	}
}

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
