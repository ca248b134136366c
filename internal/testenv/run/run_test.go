package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

func source(body string) *fstest.MapFile { return &fstest.MapFile{Data: []byte("package p\n" + body)} }

func TestFindTests(t *testing.T) {
	got, err := findTests(fstest.MapFS{
		"a/a_test.go": source(`func TestMain(m *testing.M) {}; func Testify() {}; func TestQuick(t *testing.T) {}
			func TestSlow(t *testing.T) { testenv.Part(t, "x", "y") }; func Example() {}
			func TestOften(t *testing.T) { testenv.QuickPart(t, "x") }`),
		"a/testdata/b_test.go": source(`func TestData(t *testing.T) {}`),
		"old/go.mod":           {},
		"old/c_test.go":        source(`func TestOtherModule(t *testing.T) {}`),
	})
	want := []test{
		{"a", "TestQuick", nil, false}, {"a", "TestSlow", []string{"x", "y"}, false}, {"a", "Example", nil, false},
		{"a", "TestOften", []string{"x"}, true},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

// A test that make test skips and that no part would run is refused.
func TestPartThatCannotBeFound(t *testing.T) {
	for _, body := range []string{
		`func helper(t *testing.T) { testenv.Part(t, "x") }`,
		`func TestA(t *testing.T) { t.Parallel(); testenv.Part(t, "x") }`,
		`func TestA(t *testing.T) { testenv.Part(t, name) }`,
		`func TestA(t *testing.T) { testenv.Part(t) }`,
	} {
		if _, err := findTests(fstest.MapFS{"a_test.go": source(body)}); err == nil || !strings.Contains(err.Error(), "a_test.go:2") {
			t.Errorf("%s: error %v, want one with the position", body, err)
		}
	}
}

// Each part that a test names exists. .ci/part ends every part with those of its tests that have not run.
func TestEveryTestIsRun(t *testing.T) {
	parts := definedParts(t)
	for _, test := range must(findTests(os.DirFS(testenv.Root(t)))) {
		for _, part := range test.parts {
			if !slices.Contains(parts, part) {
				t.Errorf("%s in %s names the part %s, which .ci/part does not define", test.name, test.dir, part)
			}
		}
	}
}

func TestTestsOfPart(t *testing.T) {
	all := []test{
		{"a", "TestAlways", nil, false}, {"a", "TestQuick", []string{"x"}, true}, {"a", "TestSlow", []string{"x"}, false},
		{"b", "TestSlow", []string{"y"}, false},
	}
	for _, tt := range []struct {
		part, pattern string
		quick         bool
		ran, want     string
	}{
		{"x", "", false, "", "a.TestQuick a.TestSlow"},
		{"x", "", true, "", "a.TestQuick"},
		{"x+y", "Slow", false, "", "a.TestSlow b.TestSlow"},
		{"x+y", "", false, "a.TestSlow", "a.TestQuick b.TestSlow"},
		{"y", "", true, "", ""},
		{"x", "Typo", false, "", "error"},
		{"typo", "", false, "", "error"},
	} {
		tests, err := testsOfPart(slices.Clone(all), tt.part, tt.pattern, tt.quick, strings.Fields(tt.ran))
		var got []string
		for _, test := range tests {
			got = append(got, test.dir+"."+test.name)
		}
		if err != nil {
			got = []string{"error"}
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%+v: got %q, %v", tt, got, err)
		}
	}
}

// The report has the output of failed and crashed tests, not that of passed ones, and ends
// with the slowest packages and the counts.
func TestReport(t *testing.T) {
	events := strings.ReplaceAll(`{"Action":"output","Package":"$a","Test":"TestGood","Output":"quiet\n"}
{"Action":"pass","Package":"$a","Test":"TestGood","Elapsed":1}
{"Action":"output","Package":"$a","Test":"TestLater","Output":"    a_test.go:1: no recipes\n--- SKIP: TestLater\n"}
{"Action":"skip","Package":"$a","Test":"TestLater"}
{"Action":"pass","Package":"$a","Elapsed":1.5}
{"Action":"skip","Package":"$empty"}
{"Action":"build-output","Output":"x.go:1: undefined\n"}
{"Action":"output","Package":"$b","Test":"TestBad/case","Output":"got 1, want 2\n"}
{"Action":"fail","Package":"$b","Test":"TestBad/case","Elapsed":2}
{"Action":"fail","Package":"$b","Test":"TestBad","Elapsed":2}
{"Action":"output","Package":"$b","Test":"TestHangs","Output":"panic: timed out\n"}
{"Action":"output","Package":"$b","Output":"FAIL b\n"}
{"Action":"fail","Package":"$b","Elapsed":9}
not JSON
`, "$", module)
	const want = "ok  \t" + module + "a\t1.500s\n" + `x.go:1: undefined
got 1, want 2
panic: timed out
FAIL b
not JSON

Slowest packages, each with its slowest test:
    9.0s  b                            TestBad (2.0s)
    1.5s  a                            TestGood (1.0s)
FAILED: b TestBad
FAILED: b TestHangs
1 passed, 2 failed, 1 skipped
Total: 2 packages in 1m0s, with 1m30s of CPU time for compiling, linking and running
`
	var out strings.Builder
	r := newReport(&out, false)
	if err := r.read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	if r.summarize(time.Minute, 90*time.Second); out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
	if got, want := r.notRun(), "NOT RUN: a TestLater: a_test.go:1: no recipes\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func definedParts(t *testing.T) (parts []string) {
	script := must(os.ReadFile(filepath.Join(testenv.Root(t), ".ci", "part")))
	for _, m := range regexp.MustCompile(`(?m)^part_(\w+)\(\)`).FindAllSubmatch(script, -1) {
		parts = append(parts, string(m[1]))
	}
	return parts
}
