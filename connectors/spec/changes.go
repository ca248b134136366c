package spec

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Truncate is the Record.Change that says that all rows of a table are gone.
const Truncate = dataflow.Delete + 1

// NoOriginsHook tells the source of a followed table that nothing reads the From of its record.Rows.
const NoOriginsHook = "no origins"

// UnorderedHook tells the source of a followed table that its commits may be read in any order between two checkpoints,
// and that the operators behind it can read files.
const UnorderedHook = "unordered"

// A source with Source.Deletes gets a hook without a function by one of these names, unless a Go job reads it. A stored
// option would not do, because the graphs that older versions stored lack it.
const (
	// ChangesHook asks for changes that can be applied in their order, and for tombstones.
	ChangesHook = "changes"
	// EventsHook asks for records that are only appended. Tombstones are skipped.
	EventsHook = "events"
	// TombstoneHook asks a source of Debezium's events for a delete event in place of each tombstone that lacks one. Its
	// Bytes appends the Key of a Record as a JSON object, or nothing if that cannot be read.
	TombstoneHook = "tombstones as deletes"
)

// HasHook reports whether a source or sink has a hook.
func HasHook(env spi.Env, name string) bool {
	return slices.ContainsFunc(env.Hooks, func(h spi.Hook) bool { return h.Name == name })
}

// ChangesOption is the option of a sink with Sink.Deletes that says whether it applies changes. A front end interprets it.
var ChangesOption = Option{Name: "changes", Stored: NotStored, Type: Choice, Choices: []string{ApplyChanges, ChangesAsEvents},
	Doc: "Whether [deletes](../reference/flows.md#changes-and-deletes) are applied by key, or written like other rows."}

// The values of ChangesOption.
const (
	ApplyChanges    = "apply"
	ChangesAsEvents = "events"
)

// KeyColumns returns the columns that make the key of a row with these values.
func (s *Sink) KeyColumns(values Values) (names []string) {
	for _, ref := range s.Columns(values) {
		if ref.Option == s.KeyOption {
			names = append(names, ref.Column)
		}
	}
	return names
}
