package coverage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestStampKeepsTheTimeOfAStoredException(t *testing.T) {
	first, second := time.Date(2027, 1, 4, 10, 12, 0, 0, time.UTC), time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC)
	r := Record{Next: &Record{}}
	r.Add(Exception{Cause: Continued, Columns: []string{"a"}, Reason: "r", Epoch: 3})
	stored := Stamp(r.String(), "", first)
	if again := Stamp(r.String(), stored, second); again != stored || Parse(stored).Next != nil {
		t.Errorf("the same declaration gives\n%s after\n%s", again, stored)
	}
	r.Add(Exception{Cause: Continued, Columns: []string{"b"}, Reason: "r", Epoch: 9})
	got := Parse(Stamp(r.String(), stored, second)).Exceptions
	if len(got) != 2 || !got[0].Since.Equal(first) || !got[1].Since.Equal(second) {
		t.Errorf("got %v", got)
	}
}

func TestAddRemovesOnlyWhatTheNewExceptionIncludes(t *testing.T) {
	var r Record
	for _, step := range []struct {
		cause         Cause
		columns, want string
	}{
		{MissingInput, "", "[]"},
		{Continued, "a b", "[] [a b]"},
		{Continued, "a", "[] [a b] [a]"},
		{Continued, "a c", "[] [a b] [a c]"},
		{Continued, "", "[] []"},
		{Continued, "a", "[] [] [a]"},
	} {
		r.Add(Exception{Cause: step.cause, Columns: slices.Collect(strings.FieldsSeq(step.columns))})
		var got []string
		for _, e := range r.Exceptions {
			got = append(got, fmt.Sprint(e.Columns))
		}
		if strings.Join(got, " ") != step.want {
			t.Fatalf("after %v: got %v", step, got)
		}
	}
}

func TestReadersInheritWhatReachesThem(t *testing.T) {
	reads := func(table string, rows []string, from, to string) Input {
		return Input{Table: table, Rows: rows, Columns: map[string][]string{from: {to}}}
	}
	lake := map[string]*Record{
		"totals":    {Exceptions: []Exception{{Columns: []string{"Refunds"}, Reason: "r"}}},
		"late":      {Exceptions: []Exception{{Reason: "r"}}},
		"old":       new(Parse("")),
		"damaged":   new(Parse("{")),
		"report":    {Inputs: []Input{reads("totals", nil, "refunds", "net")}},
		"summary":   {Inputs: []Input{reads("report", nil, "net", "sum")}},
		"sales":     {Inputs: []Input{reads("totals", []string{"shop"}, "sales", "sales"), {Table: "plain"}}},
		"filtered":  {Inputs: []Input{reads("totals", []string{"refunds"}, "sales", "sales")}},
		"open":      {Inputs: []Input{{Table: "totals", Rows: []string{AnyColumn}}}},
		"count":     {Inputs: []Input{{Table: "late"}}},
		"diamond":   {Inputs: []Input{{Table: "late"}, {Table: "count"}}},
		"after old": {Inputs: []Input{{Table: "old"}}},
		"blind":     {Inputs: []Input{{Table: "away"}}},
		"circle":    {Inputs: []Input{{Table: "circle"}}},
	}
	r := Resolver{Read: func(table string) (*Record, error) {
		if table == "away" {
			return nil, errors.New("no store")
		}
		return lake[table], nil
	}}
	for table, want := range map[string]string{
		"report": "limited [net]totals", "summary": "limited [sum]totals", "sales": "exact", "filtered": "limited []totals",
		"open": "limited []totals", "count": "limited []late", "diamond": "limited []late", "circle": "exact",
		"old": "unknown", "damaged": "unknown", "after old": "unknown", "blind": "unknown",
	} {
		c := r.Of(table)
		got := string(c.State)
		for _, e := range c.Exceptions {
			got += fmt.Sprint(" ", e.Columns, e.From)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", table, got, want)
		}
	}
	if c := r.Of("plain"); c != nil {
		t.Errorf("a table without a query has the coverage %v", c)
	}
}
