package intake

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/textfile"
)

func put(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	return path
}

// rows returns the rows of files as a new or a given table would hold them.
func rows(t *testing.T, table *deltalake.Schema, o Options, files ...string) (string, error) {
	s, err := Open(t.Context(), files, table, o)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	for b, err := range s.Rows(t.Context()) {
		if err != nil {
			return "", err
		}
		for i := range b.Len {
			for k, f := range b.Schema.Fields {
				x := b.Columns[k].Value(i)
				if raw, err := json.Marshal(x); err == nil {
					x = string(raw)
				}
				fmt.Fprintf(&out, "%s=%v ", f.Name, x)
			}
			out.WriteString("\n")
		}
	}
	return out.String(), nil
}

// A new table gets types that keep every value.
func TestNewTable(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"cells", "id,zip,price,ok,day,at,note\n1,01234,2,TRUE,2026-01-31,2026-01-31 12:00,\n2,99999,2.5,false,2026-02-01,2026-02-01,x\n",
			"id long, zip string, price double, ok boolean, day date, at timestamp, note string"},
		{"semicolons", "a;b\n1,5;31.01.2026\n", "a double, b date"},
		{"days and months", "a,b\n13/01/2026,03/04/2026\n", "a date, b string"},
		{"long numbers", "a,b\n12345678901234567890,0.12345678901234567890\n", "a string, b string"},
		{"objects", `{"id":1,"at":"2026-01-31T12:00:00Z","tags":["a"],"pos":{"y":1,"x":2.5},"n":null}` + "\n" + `{"id":2,"more":true,"day":"2026-01-31"}`,
			"id long, at timestamp, tags array<string>, pos struct<y:long,x:double>, n string, more boolean, day date"},
		{"a first row that is longer than what is looked at", "a,b\n1," + strings.Repeat("x", 1<<20) + "\n", "a long, b string"},
		{"several types", `{"id":1}` + "\n" + `{"id":"a"}`, "id holds values of several types: name one with --columns"},
		{"an array", "[{\"id\":1}]", "id long"},
		{"nothing", "", "it is empty: no line names its columns"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, err := Open(t.Context(), []string{put(t, tt.text)}, nil, Options{})
			if err != nil {
				if !strings.HasSuffix(err.Error(), tt.want) {
					t.Errorf("got  %v\nwant %s", err, tt.want)
				}
				return
			}
			var got []string
			for _, f := range s.Schema.Fields {
				typ, err := json.Marshal(f.Type)
				if err != nil {
					t.Fatal(err)
				}
				text := strings.Trim(string(typ), `"`)
				if f.Type.Kind >= deltalake.KindStruct {
					text = plain(f.Type)
				}
				got = append(got, f.Name+" "+text)
			}
			if strings.Join(got, ", ") != tt.want {
				t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), tt.want)
			}
		})
	}
}

// plain writes a type as SQL has it.
func plain(t *deltalake.Type) string {
	switch t.Kind {
	case deltalake.KindList:
		return "array<" + plain(t.Elem) + ">"
	case deltalake.KindStruct:
		var fields []string
		for _, f := range t.Fields {
			fields = append(fields, f.Name+":"+plain(f.Type))
		}
		return "struct<" + strings.Join(fields, ",") + ">"
	}
	return t.Kind.String()
}

// The columns of a table take what is written for them, or the line is named.
func TestIntoTable(t *testing.T) {
	id := deltalake.Col("id", deltalake.Of(deltalake.KindInteger))
	id.Nullable = false
	table := deltalake.NewSchema(id, deltalake.Col("price", deltalake.DecimalOf(8, 2)), deltalake.Col("day", deltalake.Of(deltalake.KindDate)),
		deltalake.Col("local", deltalake.Of(deltalake.KindTimestampNTZ)), deltalake.Col("pos", deltalake.StructOf(deltalake.Col("x", deltalake.Of(deltalake.KindDouble)))),
		deltalake.Col("m", deltalake.MapOf(deltalake.Of(deltalake.KindString), deltalake.Of(deltalake.KindLong))))
	for _, tt := range []struct {
		name, text string
		o          Options
		want       string
	}{
		{"cells in another order", "Day;ID;Price\r\n31.01.2026;1;1.234,50\r\n;2;NULL\r\n;;\r\n", Options{}, "day=\"2026-01-31T00:00:00Z\" id=1 price=\"1234.50\" \nday=null id=2 price=null \n"},
		{"objects", `{"ID":1,"price":1.5,"day":"2026-01-31","local":"2026-01-31 12:00:00","pos":{"X":2},"m":{"a":1}}`, Options{},
			"id=1 price=\"1.50\" day=\"2026-01-31T00:00:00Z\" local=\"2026-01-31T12:00:00Z\" pos={\"x\":2} m=[{\"Key\":\"a\",\"Value\":1}] \n"},
		{"a column more", "id,more\n1,2\n", Options{}, "line 1 has the columns more, which the table lacks: --merge-schema adds such columns, --ignore-extra leaves them out"},
		{"left out", "id,more\n1,2\n", Options{Drop: true}, "id=1 \n"},
		{"added", "id,more\n1,2\n", Options{Add: true}, "id=1 more=2 \n"},
		{"a name more", `{"id":1,"more":2}`, Options{}, "line 1: the table lacks more: it has id, price, day, local, pos, m: --merge-schema adds such columns, --ignore-extra leaves them out"},
		{"a name more within", `{"id":1,"pos":{"z":2}}`, Options{}, "line 1: field pos: the table lacks z: it has x"},
		{"no known name", `{"a":1}`, Options{Drop: true}, "line 1: the table lacks a: it has id, price, day, local, pos, m"},
		{"a column less", "price\n1\n", Options{}, "line 1 names the columns and lacks id: it has price"},
		{"too many digits", "id,price\n1,1.234\n", Options{}, `line 2: column price: "1.234" does not fit decimal(8,2)`},
		{"too large", "id\n3000000000\n", Options{}, `line 2: column id: "3000000000" does not fit integer`},
		{"a zone", "id,local\n1,2026-01-31T12:00:00Z\n", Options{}, `line 2: column local: "2026-01-31T12:00:00Z" has a zone, the column has none`},
		{"which day", "id,day\n1,2026-01-31\n2,03/04/2026\n", Options{Text: textfile.Options{Dates: cell.DayFirst}}, "id=1 day=\"2026-01-31T00:00:00Z\" \nid=2 day=\"2026-04-03T00:00:00Z\" \n"},
		{"a code page", "id,m\xfc\n1,2\n", Options{Drop: true}, "id=1 \n"},
		{"two names for one", `{"Id":1,"ID":2}`, Options{}, `"Id" and "ID" are both the field id`},
		{"half an object", "{\"id\":1}\n{\"id\":", Options{}, "line 2: field id: want a value, found the end"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := rows(t, table, tt.o, put(t, tt.text))
			if err != nil {
				if !strings.HasSuffix(err.Error(), ": "+tt.want) && !strings.Contains(err.Error(), tt.want) {
					t.Errorf("got  %v\nwant %s", err, tt.want)
				}
			} else if got != tt.want {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}
