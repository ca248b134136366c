package dialect

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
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
	for name, want := range map[string]Dialect{"spark": Spark, "flink": Flink, "either": Either, "spark-v1": SparkV1} {
		if got, ok := Named(name); !ok || got != want || want.Name() != name {
			t.Errorf("%s is the dialect %d, want %d", name, got, want)
		}
	}
}

func TestMisspelledFunctions(t *testing.T) {
	for name, want := range map[string]string{"uper": "upper", "lenght": "length", "regex_extrct": "regexp_extract",
		"frobnicate": "", "fo": ""} {
		if got := misspelled(name); got != want {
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
