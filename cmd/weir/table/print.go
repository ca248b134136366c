package table

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/project/browse"
)

func joinMap(m map[string]string) string {
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		parts = append(parts, k+"="+m[k])
	}
	return strings.Join(parts, " ")
}

// printGrid aligns columns; the first row is the head. Cells are cut to a number of
// characters.
func printGrid(w io.Writer, rows [][]string, cut int) error {
	g := cli.NewGrid(w, rows[0], cut)
	for _, r := range rows[1:] {
		if err := g.Row(r); err != nil {
			return err
		}
	}
	return g.End()
}

const maxCell = 60 // of what is read, not copied

func showValue(v any) string {
	switch v := v.(type) {
	case nil:
		return "NULL"
	case time.Time:
		if v.Equal(v.Truncate(24 * time.Hour)) {
			return v.Format("2006-01-02")
		}
		return v.Format("2006-01-02 15:04:05.999999")
	case []byte:
		return fmt.Sprintf("0x%x", v)
	case []any:
		parts := make([]string, len(v))
		for i, x := range v {
			parts[i] = showValue(x)
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case []deltalake.Entry:
		parts := make([]string, len(v))
		for i, e := range v {
			parts[i] = showValue(e.Key) + ": " + showValue(e.Value)
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case deltalake.Row:
		var parts []string
		for _, k := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, k+": "+showValue(v[k]))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return fmt.Sprint(v)
}

// printJSONRow writes one row as an object, columns in order.
func printJSONRow(w io.Writer, b *deltalake.Batch, i int) error {
	var out strings.Builder
	out.WriteByte('{')
	for j, c := range b.Columns {
		if j > 0 {
			out.WriteByte(',')
		}
		key, err := json.Marshal(b.Schema.Fields[j].Name)
		if err != nil {
			return err
		}
		val, err := json.Marshal(browse.JSONValue(c.Value(i)))
		if err != nil {
			return err
		}
		out.Write(key)
		out.WriteByte(':')
		out.Write(val)
	}
	out.WriteString("}\n")
	_, err := io.WriteString(w, out.String())
	return err
}

func printSchema(w io.Writer, s *deltalake.Schema) {
	for _, c := range s.Fields {
		null := ""
		if !c.Nullable {
			null = " not null"
		}
		fmt.Fprintf(w, "column      %s %s%s\n", c.Name, c.Type, null)
	}
}
