package topic

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

var plainName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

func (x *inference) fields() []column.Field {
	fields := x.sample.Fields()
	if x.sampler.Debezium { // a flow that declares the kind of a change handles deletes itself
		fields = slices.DeleteFunc(fields, func(f column.Field) bool { return f.Name == record.KindField })
	}
	return fields
}

func (x *inference) columns() []api.Column {
	all := []api.Column{}
	for _, f := range x.fields() {
		all = append(all, api.Column{Name: f.Name, Type: x.typeName(f.Type), NotNull: !f.Nullable})
	}
	return all
}

// proposal returns settings of a flow's source, or a column list.
func (x *inference) proposal() string {
	fields := x.fields()
	var lines []string
	if x.sql {
		for _, f := range fields {
			lines = append(lines, "  "+backquoted(f.Name)+" "+x.typeName(f.Type))
		}
		return "(\n" + strings.Join(lines, ",\n") + "\n)\n"
	}
	if x.sampler.Format != "" {
		lines = append(lines, "format: "+x.sampler.Format)
	}
	if x.sampler.Debezium {
		lines = append(lines, "envelope: debezium")
	}
	lines = append(lines, "fields:")
	for _, f := range fields {
		name := x.typeName(f.Type)
		if f.Nullable {
			name += "?"
		}
		lines = append(lines, fmt.Sprintf("  %s: %s", yamlText(f.Name), yamlText(name)))
	}
	return strings.Join(lines, "\n") + "\n"
}

func yamlText(s string) string {
	if plainName.MatchString(s) {
		return s
	}
	return strconv.Quote(s)
}

func backquoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func (x *inference) typeName(t *column.Type) string {
	switch {
	case x.sql && t.Kind == column.KindLong:
		return "bigint"
	case x.sql && t.Kind == column.KindBinary:
		return "bytes"
	case t.Primitive() || t.IsVariant():
		return t.String()
	case t.Kind == column.KindList:
		return "array<" + x.typeName(t.Elem) + ">"
	case t.Kind == column.KindMap:
		return "map<" + x.typeName(t.Key) + ", " + x.typeName(t.Elem) + ">"
	}
	var members []string
	for _, f := range t.Fields {
		if !plainName.MatchString(f.Name) {
			f.Name = backquoted(f.Name)
		}
		members = append(members, f.Name+": "+x.typeName(f.Type))
	}
	return "struct<" + strings.Join(members, ", ") + ">"
}
