package change

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

// A target is where an INSERT writes its rows, and by which key.
type target struct {
	plan.FormerKeys
	spec *spec.Sink
}

func (p *planPair) targetOf(o Output) target {
	op, in := o.Op.(plan.Write), o.Inputs[0]
	keys := plan.FormerKeys{Name: in.Name, Columns: in.Schema, Sink: op.Sink, Format: op.Format, KeyFormat: op.KeyFormat}
	keys.Timed = p.previous.Plan.TTL > 0
	keys.Upserts, _ = in.Op.(plan.Upserts)
	return target{keys, cmp.Or(p.facts.Connectors.Sink(op.Sink.Name), new(spec.Sink))}
}

// isRenamedSink reports whether an INSERT writes the target of an old one whose table the file no longer has.
func (p *planPair) isRenamedSink(o, was Output) bool {
	if o.View || was.View {
		return false
	}
	now, old := p.targetOf(o), p.targetOf(was)
	return now.samePlace(old) && now.sameOptions(old, "url", spec.ConnectionOption, now.spec.KeyOption) &&
		slices.ContainsFunc(now.spec.Options, func(o spec.Option) bool { return o.Dataset != "" }) &&
		!slices.ContainsFunc(OutputsOf(p.next), func(other Output) bool { return other.Table == was.Table }) &&
		!slices.ContainsFunc(OutputsOf(p.previous.Plan), func(other Output) bool {
			return other.Table == o.Table && !other.Staged
		})
}

func (t target) sameOptions(was target, names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		return !slices.Equal(t.Sink.Options[name], was.Sink.Options[name])
	})
}

// samePlace reports whether two targets are the same table, topic, index or key space. The address of the server does
// not count, because a server can move.
func (t target) samePlace(was target) bool {
	return t.Sink.Name == was.Sink.Name && !slices.ContainsFunc(t.spec.Options, func(o spec.Option) bool {
		return o.Dataset != "" && o.Dataset != spec.Address && o.Name != t.spec.KeyOption && !t.sameOptions(was, o.Name)
	})
}

// hasRowsOf reports whether a target has the rows that an old one got, as it would write them itself.
func (t target) hasRowsOf(was target) bool {
	return t.samePlace(was) && t.sameOptions(was, "url", spec.ConnectionOption, "type", t.spec.KeyOption) &&
		formatName(t.Format) == formatName(was.Format) && formatName(t.KeyFormat) == formatName(was.KeyFormat)
}

func formatName(f *plan.Format) string { return string(cmp.Or(f, new(plan.Format)).Name) }

// stillTakes reports whether the rows of an old target fit after a table has got the columns and the key of this one.
func (t target) stillTakes(was target) bool {
	if !t.spec.WritesTable() || !t.samePlace(was) {
		return true
	}
	return t.sameOptions(was, t.spec.KeyOption, "partition_by") &&
		!slices.ContainsFunc(was.Columns.Fields, func(f column.Field) bool {
			i := t.Columns.Index(f.Name)
			return i < 0 || !t.Columns.Fields[i].Type.Equal(f.Type)
		})
}

// reachedLike returns the connector of an old target with the address and the login of the new one, if the new one has
// taken its place. They may be the cure for a sink that cannot commit.
func (t target) reachedLike(now target) plan.Connector {
	c := plan.Connector{Name: t.Sink.Name, Options: maps.Clone(t.Sink.Options)}
	if !now.samePlace(t) || !now.sameOptions(t, now.spec.KeyOption) {
		return c
	}
	for _, name := range []string{"url", spec.ConnectionOption, "user", "password", "bearer"} {
		delete(c.Options, name)
		if value, ok := now.Sink.Options[name]; ok {
			c.Options[name] = value
		}
	}
	return c
}

var placeholder = regexp.MustCompile(`\{[^{}]+\}`)

// address returns plan.FormerKeys.As for the rows of an old target in the same place.
func (t target) address(was target, columns []model.OutputColumn) (as []string) {
	key, oldKey := t.spec.KeyColumns(t.Sink.Options), t.spec.KeyColumns(was.Sink.Options)
	switch {
	case t.spec.WritesTable():
		return t.addressInTable(was, columns)
	case t.spec.Log: // the encoded key has the names of its columns
		key, oldKey = t.Upserts.Key, was.Upserts.Key
		if !slices.Equal(key, oldKey) || formatName(t.KeyFormat) != formatName(was.KeyFormat) {
			return nil
		}
	case len(key) != len(oldKey) || t.pattern() != was.pattern() || !t.sameOptions(was, "type"):
		return nil
	}
	for _, name := range t.Upserts.Key {
		old := was.Columns.Fields[was.Columns.Index(oldKey[slices.Index(t.Columns.Spelled(key), name)])]
		if !t.writesAlike(old.Type, t.Columns.Fields[t.Columns.Index(name)].Type) {
			return nil
		}
		as = append(as, old.Name)
	}
	return as
}

// pattern returns the template of a key without the names of its columns, or "" if the key is a list of columns.
func (t target) pattern() string {
	text := spec.Values(t.Sink.Options).Text(t.spec.KeyOption)
	if !placeholder.MatchString(text) {
		return ""
	}
	return placeholder.ReplaceAllString(text, "{}")
}

// writesAlike reports whether a key has the same text after a cast.
func (t target) writesAlike(from, to *column.Type) bool {
	integers := []column.Kind{column.KindByte, column.KindShort, column.KindInteger, column.KindLong}
	i := slices.Index(integers, from.Kind)
	if t.spec.Log {
		return from.Equal(to) || i >= 0 && slices.Index(integers, to.Kind) > i && formatName(t.KeyFormat) == "json"
	}
	return from.Equal(to) || i >= 0 && (slices.Index(integers, to.Kind) > i || to.Kind == column.KindString)
}

// addressInTable is address for a table, whose old rows have all the columns that they were written with. A database
// has made sure that they are unique in the new key. A Delta table has not, and keeps a renamed column as well.
func (t target) addressInTable(was target, columns []model.OutputColumn) (as []string) {
	inLake, old := t.Sink.Name == delta.Kind, &plan.Node{Schema: was.Columns}
	for _, name := range t.Upserts.Key {
		i := t.Columns.Index(name)
		if was.Columns.Index(name) < 0 && !inLake {
			name = columns[i].From
		}
		if was.Columns.Index(name) < 0 || converted(old, name, t.Columns.Fields[i].Type) == nil {
			return nil
		}
		as = append(as, name)
	}
	if inLake && shared(was.Upserts.Key, was.Columns.Spelled(as)) < len(was.Upserts.Key) {
		return nil
	}
	return as
}

// keyText returns the key as the table's declaration has it.
func (t target) keyText() string {
	return cmp.Or(strings.Join(t.Sink.Options[t.spec.KeyOption], ", "), strings.Join(t.Upserts.Key, ", "))
}
