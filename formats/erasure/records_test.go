package erasure

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
)

// matcherOf42 has erased 42 from some columns. Those that end in ! are masked.
func matcherOf42(t *testing.T, names ...string) Matcher {
	var plan model.Erasure
	for _, name := range names {
		c := model.IdentityColumn{Identity: "id", Column: name}
		if c.Mask = name[len(name)-1] == '!'; c.Mask {
			c.Column = name[:len(name)-1]
		}
		plan.Columns = append(plan.Columns, c)
	}
	lake := newLake()
	r, err := Begin(t.Context(), lake, plan, map[string][]string{"id": {"42"}})
	check(t, err)
	return load(t, lake).Matcher(r, r.Columns)
}

func TestWhoseARecordIs(t *testing.T) {
	m := matcherOf42(t, "user", "by.ref!")
	for _, tt := range []struct {
		record      string
		raw, letter bool
		masked      string
	}{
		{record: ` {"User": "42"}`, raw: true, letter: true},
		{record: `{"user": 7, "user": 42}`, raw: true, letter: true},
		{record: `{"user": ["42"]}`, raw: true, letter: true},
		{record: `{"user": 42, "note": "cut`, raw: true, letter: true},
		{record: `{"user": null, "_rescued": "{\"user\":\"42\"}"}`, raw: true, letter: true},
		{record: `{"user": null, "_rescued_data": "{\"guest\":42}"}`, raw: true, letter: true},
		{record: `{"user": null, "guest": 42}`, letter: true},
		{record: `7,42`, letter: true},
		{record: `{"user": 7, "amount": 42}`},
		{record: `{"user": 7, "_rescued": "{\"amount\":42}"}`},
		{record: `{"user": " 42"}`},
		{record: `{ "user":7, "by": {"ref" : "4\u0032" , "n":42}}`, masked: `{ "user":7, "by": {"ref" : null , "n":42}}`},
		{record: `{"user":7,"by":{"ref":420}}`},
	} {
		text := []byte(tt.record)
		raw, letter, masked := m.Raw(text), m.Letter(text), string(m.Mask(text))
		if raw != tt.raw || letter != tt.letter || masked != tt.masked || string(text) != tt.record {
			t.Errorf("got %v %v %q, want %+v", raw, letter, masked, tt)
		}
	}
}

func TestRowsWithTextsAndMasks(t *testing.T) {
	m := matcherOf42(t, "user", "_rescued.$.user", "body.$.user", "body.$.ref!", "by.ref!")
	text := column.Of(column.KindString)
	b := column.NewBatch(column.NewSchema(column.Col("user", text), column.Col("_rescued", text), column.Col("body", text),
		column.Col("by", column.StructOf(column.Col("ref", text)))))
	leaves := func(b *column.Batch) []*column.Vector { return append(b.Columns[:3:3], b.Columns[3].Children[0]) }
	for _, row := range [][]string{
		{"", `{"user":"42"}`, "", ""},
		{"", `{"guest":"42"}`, "", ""},
		{"7", `{"amount":"42"}`, `{"amount":42}`, "7"},
		{"", "", `{"user":42}`, ""},
		{"7", "", `{"ref":42}`, "8"},
		{"7", "", "", "42"},
	} {
		for i, v := range leaves(b) {
			if row[i] == "" {
				v.AppendNull()
			} else {
				v.AppendString(row[i])
			}
		}
		b.Len++
	}
	b.Columns[3].Len = b.Len
	rows, err := m.Rows(b)
	check(t, err)
	after, masked := m.Masked(b)
	if !slices.Equal(rows, []int32{0, 1, 3}) || !slices.Equal(masked, []int32{4, 5}) {
		t.Errorf("the rows %v go, and %v are masked", rows, masked)
	}
	body, ref := leaves(after)[2], leaves(after)[3]
	if body.StringAt(4) != `{"ref":null}` || ref.StringAt(4) != "8" || !ref.Null(5) || leaves(b)[3].Null(5) {
		t.Errorf("the masked columns are %+v and %+v", body, ref)
	}
}

func TestFinderSeesPaddedNumbersInTexts(t *testing.T) {
	lake := newLake()
	r := begin(t, lake, "42")
	for text, want := range map[string]bool{`{"id":"0042"}`: true, `042`: true, `1042`: false, `x042`: false, `0420`: false} {
		found := false
		load(t, lake).Finder(r).Words([]byte(text), func(model.Match) { found = true })
		if found != want {
			t.Errorf("%s: found is %t", text, found)
		}
	}
}
