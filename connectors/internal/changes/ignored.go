package changes

import (
	"fmt"
	"log/slog"

	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/connectors/spec"
)

// ignoredOptions returns a warning for each stored option of a source that has no effect beside the others. The
// source reads the same rows without them, so they are not errors.
func ignoredOptions(options map[string]string) (warnings spec.Faults) {
	ignore := func(why string, names ...string) {
		for _, name := range names {
			if options[name] != "" {
				warnings = append(warnings, spec.Fault{Option: name, Text: fmt.Sprintf("the option %s is ignored, because %s", name, why)})
			}
		}
	}
	once, polls := options["once"] == "true", options["growing"] != ""
	switch {
	case once:
		ignore("the source reads its rows only once", "every", "repeat", cron.Option.Name, cron.Zone.Name)
	case !polls:
		ignore("it applies only to an incremental column (growing)", "every")
	}
	switch {
	case once || polls || options["query"] != "":
		ignore("the source does not read the database's log", "slot", "publication", "resume_slot", "unlogged_changes")
	case options["start"] != "now":
		ignore("the source starts with a snapshot, unless its option start is now", "resume_slot")
	}
	return warnings
}

// LogIgnored logs the warnings about the parameters of a connection, which only a running job knows.
func LogIgnored(log *slog.Logger, connection string, warnings []string) {
	if log == nil { // the connection is only being checked
		return
	}
	for _, text := range warnings {
		log.Warn(text, "connection", connection)
	}
}
