package dialect

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// No function and no kernel is defined twice, and each signature has known types.
func TestCatalogIsConsistent(t *testing.T) {
	seen := map[string]bool{}
	define := func(what string, names ...string) {
		for _, name := range names {
			if seen[what+name] {
				t.Errorf("the %s %s is defined twice", what, name)
			}
			seen[what+name] = true
		}
	}
	define("kernel", slices.AppendSeq(slices.Collect(maps.Keys(operatorKernels())), maps.Keys(castKernels()))...)
	for _, family := range families() {
		for _, f := range family.functions {
			define("function", strings.Fields(f.names)...)
			define("kernel", slices.Collect(maps.Keys(f.kernels))...)
			if f.kernel != nil {
				define("kernel", strings.Fields(f.names)...)
			}
			for _, p := range parseSignature(f.args).params {
				if int(p.letter) >= len(parameterTypes) || p.letter == 0 {
					t.Errorf("the parameter %s of %s has no type of parameterTypes", p.name, f.names)
				}
			}
		}
	}
}

// Stored plans and jobs have these names.
func TestStoredNames(t *testing.T) {
	data, err := os.ReadFile("testdata/released_kernels.txt")
	must(t, err)
	for name := range strings.FieldsSeq(string(data)) {
		if Kernels()[name] == nil {
			t.Errorf("the kernel %s is gone", name)
		}
	}
	for name, want := range map[string]Dialect{"spark": Spark, "flink": Flink, "either": Either} {
		if got, ok := Named(name); !ok || got != want || want.Name() != name {
			t.Errorf("%s is the dialect %d, want %d", name, got, want)
		}
	}
}

func TestMisspelledFunctions(t *testing.T) {
	for name, want := range map[string]string{"uper": "upper", "lenght": "length", "regex_extrct": "regexp_extract",
		"frobnicate": "", "fo": ""} {
		if got := misspelled(name, true); got != want {
			t.Errorf("%s is taken for %q, want %q", name, got, want)
		}
	}
}

// BenchmarkCatalog measures what the first expression of a process pays.
func BenchmarkCatalog(b *testing.B) {
	for b.Loop() {
		new(index).build()
	}
}

func TestRefusalsNameTheCure(t *testing.T) {
	in := loadTable(t)
	for _, tt := range []struct{ source, want string }{
		{"hll_sketch_estimate(s)", "count(DISTINCT x)"},
		{"collate(s, 'UTF8_LCASE')", "compare the results of lower"},
		{"rand(7)", "xxhash64"},
		{"from_csv(s, 'a INT', map('seperator', ';'))", "the option seperator"},
		{"to_json(m, map('pretty', 'yes'))", "true or false"},
		{"lpad(s, pad => '0')", "needs the argument len"},
	} {
		if _, _, err := in.compute(t, Spark, tt.source); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.source, err, tt.want)
		}
	}
}

// Batch SQL keeps the results that c49e4537 gave for calls that Spark refuses.
func TestReleasedCallsWarn(t *testing.T) {
	for _, tt := range []struct{ source, want string }{
		{"array_union(array(1), array('2'))", "[1, 2]"},
		{"forall(NULL, v -> v > 0)", "null"},
		{"to_csv(struct(1, 2), map('sep', ''))", "1,2"},
		{"to_csv(struct(1, 2), map('sep', ';', 'SEP', '|'))", "1|2"},
		{"to_csv(struct(1, 2), map('SEP', ';', 'sep', '|'))", "1|2"},
		{"regexp_instr('ab7', '7', 4000000000)", "3"},
		{"schema_of_json(7)", "BIGINT"},
		{"floor(1.55, 1L)", "1.5"},
		{"to_timestamp_ntz(5)", "1970-01-01 00:00:05"},
		{"unix_timestamp('5', 5)", "0"},
		{"date_format(timestamp '2020-01-01', 'V')", "UTC"},
		{"size(sequence(date '2020-01-01', date '2020-01-02', interval 12 hours))", "3"},
	} {
		x, err := parse(Spark, tt.source)
		must(t, err)
		warned, row := false, &table{batch: &column.Batch{Schema: new(column.Schema), Len: 1}}
		e, err := Scope{Warn: func(string) { warned = true }}.Expr(x, row.batch.Schema)
		must(t, err)
		if got := string(appendDisplay(nil, cell{v: row.column(t, e)})); got != tt.want || !warned {
			t.Errorf("%s is %s, want %s; warned: %t", tt.source, got, tt.want, warned)
		}
		if _, values, err := row.compute(t, Spark, tt.source); err == nil && values[0] != failed {
			t.Errorf("%s is accepted without Warn", tt.source)
		}
	}
}
