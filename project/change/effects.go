package change

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// optimize.Meaning compares all fields of two plans, but leaves out how a scan reads its input: the names of state derive
// from it, and a new password must not lose that state. This file compares the rest, field by field. Whatever is not
// declared harmless here changes rows.

// An Effect is what a change of a source's option does to the rows.
type Effect int

// The effects. The zero value applies to every option that has no other.
const (
	ChangesRows Effect = iota // records become other rows, or other records are chosen
	MovesRange                // a new reader would start or end elsewhere, but a running one keeps its position
	NoEffect
)

// optionEffects has the options of all sources. An option means the same in each source that has it. Those that name
// the input have no effect here, because plan.Scan.Datasets has them, and optimize.Meaning compares metadata columns.
var optionEffects = map[Effect]string{
	NoEffect: `topic topic_pattern topics table tables path url address stream metadata
		connection user password key host_key known_hosts ca_file implicit_tls certificate clients from token hmac
		signature bearer oauth2 headers properties client nodes other_hosts slot publication resume_slot unlogged_changes
		until_end start_fallback watch discovery_interval look_interval startup_timeout timeout commit_offsets
		max_record_bytes max_request_bytes max_records max_files max_bytes buffer_bytes quota durable compression
		after move_to suffix acknowledge status echo methods subpaths allow_empty protocol
		every cron time_zone missed pages incremental parameters body content_type only_changed command folder env
		rows_per_second number_of_rows splits retention commit_interval`,
	MovesRange: `start start_timestamp start_offsets start_version start_time end end_timestamp end_offsets`,
	ChangesRows: `format key_format schema reader_schema envelope primary_key encodings tombstones null_keys changes
		new_rows_by names except repeat separator quote escape skip_lines decimal dates header
		extra_columns rescued_column
		infer_types trim header_names null_value encoding sheet element lists exact as match begins empty delimiter items
		items_optional zone any field query growing generate text random_size records`,
}

// EffectOf returns the effect of a source's option, and whether it is declared.
func EffectOf(option string) (_ Effect, declared bool) {
	name, _, _ := strings.Cut(option, ".") // the rest is a key of a map, or an option of a block
	for effect, names := range optionEffects {
		if slices.Contains(strings.Fields(names), name) {
			return effect, true
		}
	}
	return ChangesRows, false
}

// changedOptions returns the sorted names of the options with an effect that two scans have with other values.
func changedOptions(was, now plan.Scan, effect Effect) (names []string) {
	for _, options := range []map[string][]string{was.Source.Options, now.Source.Options} {
		for name := range options {
			own, _ := EffectOf(name)
			same := slices.Equal(was.Source.Options[name], now.Source.Options[name])
			if own == effect && !same && !onlySkips(was, now, name) {
				names = append(names, name)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// readsDifferently returns what makes a scan get other rows from the same records than an old one, or "".
func readsDifferently(was, now plan.Scan) string {
	names := changedOptions(was, now, ChangesRows)
	switch {
	case names != nil:
		return "the option " + strings.Join(names, " and ")
	case !reflect.DeepEqual(readSettings(was.Format), readSettings(now.Format)):
		return "the format"
	case !reflect.DeepEqual(readSettings(was.KeyFormat), readSettings(now.KeyFormat)):
		return "the format of the keys"
	}
	for i, f := range now.Columns.Fields {
		k := was.Columns.Index(f.Name)
		switch {
		case k < 0:
		case isOptional(was, k) != isOptional(now, i), was.Columns.Fields[k].Nullable != f.Nullable:
			return "whether the column " + f.Name + " may be null"
		case cellOf(was, f.Name) != cellOf(now, f.Name):
			return "the position of the column " + f.Name
		}
	}
	return ""
}

// readSettings returns a format, which may be nil, without the fields that do not decide how a given column is read.
func readSettings(f *plan.Format) (read plan.Format) {
	if f != nil {
		read = *f
	}
	read.Fields, read.Zone = nil, ""             // cellOf and optimize.Meaning compare them for each column
	read.ISOTimes, read.OmitNulls = false, false // only sinks use them
	return read
}

func isOptional(s plan.Scan, column int) bool { return s.Optional != nil && s.Optional[column] }

// cellOf returns the position of a column in a record of CSV without a header, or -1 if it is found by its name.
func cellOf(s plan.Scan, name string) int {
	for _, f := range []*plan.Format{s.Format, s.KeyFormat} {
		if f != nil && f.Name == "csv" && column.FieldIndex(f.Fields, name) >= 0 {
			return column.FieldIndex(f.Fields, name)
		}
	}
	options := spec.Values(s.Source.Options)
	if options.Text("format") == "csv" && options.Text("header") == "false" {
		return column.FieldIndex(s.Declared, name)
	}
	return -1
}

// withOptionsOf returns an old scan with the options and the format of its successor. If its rows must stay as they are,
// it gets only the options without an effect, such as a new password.
func withOptionsOf(was, now plan.Scan, keepRows bool) plan.Scan {
	next := was
	next.Source, next.Declared, next.Time = now.Source, withFields(was.Declared, now.Declared), now.Time
	if keepRows {
		next.Source.Options = maps.Clone(now.Source.Options)
		for _, name := range changedOptions(was, now, ChangesRows) {
			delete(next.Source.Options, name)
			if value, ok := was.Source.Options[name]; ok {
				next.Source.Options[name] = value
			}
		}
		return next
	}
	next.Columns = column.NewSchema(slices.Clone(was.Columns.Fields)...)
	next.Optional = make([]bool, len(was.Columns.Fields))
	for k, f := range was.Columns.Fields {
		next.Optional[k] = isOptional(was, k)
		if i := now.Columns.Index(f.Name); i >= 0 {
			next.Columns.Fields[k].Nullable, next.Optional[k] = now.Columns.Fields[i].Nullable, isOptional(now, i)
		}
	}
	if was.Format != nil && now.Format != nil { // the old nodes still need their own columns
		next.Format = new(*now.Format)
		next.Format.Fields, next.Format.Zone = was.Format.Fields, was.Format.Zone
	}
	return next
}

// withStart returns a scan of a topic with its default start written out, so that naming the default is no change.
func withStart(s plan.Scan) plan.Scan {
	if s.Source.Name == kafka.Kind {
		options := map[string][]string{"start": {"earliest"}}
		maps.Copy(options, s.Source.Options)
		s.Source.Options = options
	}
	return s
}

// An inputChange says how the scans of an output read the same inputs in another way than before. Each field is a
// clause, or empty.
type inputChange struct {
	rows, start string
}

// compareInputs compares the scans below a new node with those of the same tables below some old ones.
func compareInputs(now *plan.Node, old ...*plan.Node) (c inputChange) {
	before := Only(new(plan.Plan), old...).Nodes
	for _, n := range scansBelow(now, map[*plan.Node]bool{}) {
		table := optimize.BaseName(n.Name)
		for _, twin := range before {
			was, ok := twin.Op.(plan.Scan)
			if !ok || optimize.BaseName(twin.Name) != table || !optimize.SameInput(was, n.Op.(plan.Scan)) {
				continue
			}
			what := readsDifferently(was, n.Op.(plan.Scan))
			if what != "" {
				c.rows = what + " of " + table + " has changed"
			}
			if changedOptions(withStart(was), withStart(n.Op.(plan.Scan)), MovesRange) != nil {
				c.start = "the start or the end of " + table + " has changed"
			}
		}
	}
	return c
}
