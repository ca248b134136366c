package nifi_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/extension"
	"github.com/weirstream/weir/flow/nifi"
	"github.com/weirstream/weir/formats/record"
)

// Package flow/from compares the results with NiFi's. These are the cases that NiFi cannot answer.
func TestVolatileValuesAndLimits(t *testing.T) {
	all := nifi.Functions()
	shift := func(spec string) string { return `[{"operation":"shift","spec":` + spec + `}]` }
	for want, call := range map[string][]string{
		`^\w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12}$`: {"nifi_el_volatile", "UUID()"},

		`^\d{13}$`:           {"nifi_el_volatile", "now():toNumber()"},
		`:19999999.90}`:      {extension.RecordFunction, record.Rest, `"n":19999999.90`},
		`^[0-6]$`:            {"nifi_el_volatile", "random():mod(7)"},
		"add _volatile":      {"nifi_el", "now()"},
		"has no value":       {"nifi_el", "a", "a"},
		"repeat: .* 64 MiB":  {"nifi_el", "a:repeat(2000000000)", "a", "x"},
		"padLeft: .* 64 MiB": {"nifi_el", "a:padLeft(2000000000)", "a", "x"},
		"replace: .* 64 MiB": {"nifi_el", "a:replace('x', ${a})", "a", strings.Repeat("x", 10000)},
		"from 1583":          {"nifi_el", "a:toDate('yyyy')", "a", "1200"},
		"not a scope":        {"nifi_replace", "a", "Some", "a", "b"},
		"not an option":      {"nifi_extract", "a", "greedy", "9"},
		"has more than 1000": {"nifi_json_paths", strings.Repeat("[", 2000), ""},
		"exceed 256 MiB":     {"nifi_split_json", "[" + strings.Repeat("1,", 300) + "1]", "", "$", "a", strings.Repeat("x", 1<<20)},
		"contains itself":    {"nifi_jolt", `{"a":{}}`, shift(`{"a":["b","b.c"]}`)},
		"1048576 nulls":      {"nifi_jolt", `{"2000000000":1}`, shift(`{"*":"[&]"}`)},
		"does not exist":     {"nifi_jolt", `{"a":1}`, shift(`{"a":"&9"}`)},
	} {
		var args []column.Scalar
		for _, text := range call[1:] {
			args = append(args, column.TextOf(text))
		}
		result, err := all[call[0]].Row(args, expr.ANSI)
		got := result.Str
		if err != nil {
			got = err.Error()
		}
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: got %.200q, want %s", call[0], got, want)
		}
	}
}
