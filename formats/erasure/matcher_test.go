package erasure

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
)

func giftsMatcher(t *testing.T, customers ...string) Matcher {
	t.Helper()
	lake := newLake()
	r := begin(t, lake, customers...)
	return load(t, lake).Matcher(r, r.ColumnsOf("gifts"))
}

func TestRows(t *testing.T) {
	m := giftsMatcher(t, "ann", "42")
	to := column.Col("to", column.StructOf(column.Col("id", column.Of(column.KindLong))))
	b := column.NewBatch(column.NewSchema(column.Col("Giver", column.Of(column.KindString)), to))
	for i, giver := range []string{"bob", "ann", "Ann", "42", "anna"} {
		b.Columns[0].AppendString(giver)
		b.Columns[1].Children[0].AppendLong([]int64{42, 1, 420, 42, 42}[i])
	}
	b.Len, b.Columns[1].Len, b.Columns[1].Valid = 5, 5, []bool{true, true, true, true, false}
	got, err := m.Rows(b)
	check(t, err)
	if want := []int32{0, 1, 3}; !slices.Equal(got, want) {
		t.Errorf("rows %v, want %v", got, want)
	}
	for _, fields := range [][]column.Field{{to}, {to, column.Col("giver", column.Of(column.KindDouble))}} {
		if _, err := m.Rows(column.NewBatch(column.NewSchema(fields...))); err == nil {
			t.Errorf("the columns %v are accepted", fields)
		}
	}
}

func TestSpellingsOfAUUID(t *testing.T) {
	const id = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	bare := strings.ReplaceAll(id, "-", "")
	spellings := []string{id, bare, strings.ToUpper(id), strings.ToUpper(bare), "{" + id + "}", "urn:uuid:" + id}
	for _, given := range spellings {
		m := giftsMatcher(t, given)
		for i, stored := range append(spellings, "b"+id[1:], "x"+id+"y", bare+"0") {
			record := []byte(`{"giver": "` + stored + `"}`)
			got := []bool{m.Equals(stored), m.Letter(record), m.Mentions(record)}
			if want := i < len(spellings); slices.Contains(got, !want) {
				t.Errorf("after the erasure of %s, %s matches %v, want %v", given, stored, got, want)
			}
		}
	}
}

func TestTexts(t *testing.T) {
	m := giftsMatcher(t, "42", "Zoë O'Neil", "null")
	for _, tt := range []struct {
		text                    string
		erased, known, mentions bool
	}{
		{`{"GIVER": 42 }`, true, true, true},
		{`{"giver": "bob", "to": {"id": "42"}}`, true, true, true},
		{`{"giver": "Zo\u00eb O'Neil"}`, true, true, true},
		{`{"giver": "bob", "card": 42}`, false, true, true},
		{`{"giver": null}`, false, true, true},
		{`{"giver": 421}`, false, true, false},
		{`{"price": 42}`, false, false, true},
		{`{"giver": 42`, false, false, true},
		{`name = 'Zoë O''Neil'`, false, false, true},
		{`name = 'Zoë O\'Neil'`, false, false, true},
		{`first\n42`, false, false, true},
		{`u42 142 Zoë O'Neill 4`, false, false, false},
		{``, false, false, false},
	} {
		erased, known := m.JSON([]byte(tt.text))
		mentions := m.Mentions([]byte(tt.text))
		if erased != tt.erased || known != tt.known || mentions != tt.mentions {
			t.Errorf("got %v %v %v, want %+v", erased, known, mentions, tt)
		}
	}
}

// A person who comes back keeps their later records, also when somebody else is erased after that.
func TestFilterAppliesToEarlierRecords(t *testing.T) {
	lake := newLake()
	begin(t, lake, "eve") // which has no cuts yet
	if _, covered := load(t, lake).Filter("topic:orders").At(Position{}); covered {
		t.Error("a dataset without a cut is filtered")
	}
	for i, name := range []string{"ann", "bob"} {
		r := begin(t, lake, name)
		r.Cuts = map[string]Cut{
			"topic:orders": {Offsets: map[string]int64{"p0": int64(10 + 10*i)}},
			"files:in":     {Time: noon.Add(time.Duration(i) * time.Hour)},
		}
		check(t, r.Save(t.Context(), lake))
	}
	for _, tt := range []struct {
		dataset string
		at      Position
		want    string
	}{
		{"topic:orders", Position{Split: "p0", Offset: 9}, "ann bob"},
		{"topic:orders", Position{Split: "p0", Offset: 10}, "bob"},
		{"topic:orders", Position{Split: "p0", Offset: 20}, ""},
		{"topic:orders", Position{Split: "p1"}, ""},
		{"files:in", Position{Modified: noon}, "ann bob"},
		{"files:in", Position{Modified: noon.Add(time.Second)}, "bob"},
		{"files:in", Position{Modified: noon.Add(2 * time.Hour)}, ""},
	} {
		m, covered := load(t, lake).Filter(tt.dataset).At(tt.at)
		erased := slices.DeleteFunc([]string{"ann", "bob", "eve"}, func(name string) bool { return !m.Mentions([]byte(name)) })
		if got := strings.Join(erased, " "); got != tt.want || covered != (tt.want != "") {
			t.Errorf("%s at %v: got %q and %v, want %q", tt.dataset, tt.at, got, covered, tt.want)
		}
	}
}

// Each matcher agrees with what the identity ignores, whichever spelling the request has.
func TestIgnoredDifferences(t *testing.T) {
	for _, tt := range []struct {
		ignore       model.Ignore
		same, others []string
	}{
		{model.Ignore{}, []string{"Ann"}, []string{"ann", "ANN"}},
		{model.Ignore{Case: true}, []string{"Weiß@x.de", "WEISS@X.DE", "weiss@x.de"}, []string{"weis@x.de"}},
		{model.Ignore{Case: true}, []string{"Işık", "IŞIK", "işik"}, []string{"isik"}},
		{model.Ignore{Blanks: true}, []string{"a b", " a b", "a b\t\u00a0"}, []string{"ab", "A b"}},
		{model.Ignore{Type: true}, []string{"420", "0420", "420.0", "+420", "4.2e2"}, []string{"42", "4200", "0420x"}},
		{model.Ignore{Case: true, Blanks: true, Type: true}, []string{"c-7", " C-7 "}, []string{"c-07", "7"}},
	} {
		for _, given := range tt.same {
			lake := newLake()
			plan := model.Erasure{Columns: []model.IdentityColumn{{Identity: "id", Column: "user", Ignore: tt.ignore}}}
			r, err := Begin(t.Context(), lake, plan, map[string][]string{"id": {given}})
			check(t, err)
			if exact := tt.ignore == (model.Ignore{}); exact != (r.Format == 1) {
				t.Errorf("%+v has format %d", tt.ignore, r.Format)
			}
			m := load(t, lake).Matcher(r, r.Columns)
			for i, stored := range slices.Concat(tt.same, tt.others) {
				record, err := json.Marshal(map[string]string{"user": stored})
				check(t, err)
				b := column.NewBatch(column.NewSchema(column.Col("user", column.Of(column.KindString))))
				b.Columns[0].AppendString(stored)
				b.Len = 1
				rows, err := m.Rows(b)
				check(t, err)
				got := []bool{m.Equals(stored), m.Letter(record), m.Mentions(record), rows != nil}
				if want := i < len(tt.same); slices.Contains(got, !want) {
					t.Errorf("after the erasure of %q, %q matches %v, want %v", given, stored, got, want)
				}
			}
		}
	}
}
