package lint

import (
	"slices"
	"strings"
	"testing"
)

// heavyBinaries has the number of test binaries that link each heavy package. Go links every test binary again in each
// run, and each of these adds seconds to a link.
var heavyBinaries = map[string]int{
	"plugin":                         0, // the linker keeps and exports every symbol
	"github.com/duckdb/duckdb-go/v2": 4,
	"github.com/aws/aws-sdk-go-v2/service/s3": 27,
	"github.com/pingcap/tidb/pkg/parser":      8,
	module + "/sql/exec":                      20,
	module + "/node":                          6,
}

func TestHeavyTestBinaries(t *testing.T) {
	all, err := goList("-tags=weir_noplugin", "-test", "./...")
	if err != nil {
		t.Fatal(err)
	}
	for heavy, want := range heavyBinaries {
		// A package that is compiled again for a test is listed as "PATH [TEST]".
		isHeavy := func(dep string) bool { return dep == heavy || strings.HasPrefix(dep, heavy+" ") }
		var got []string
		for _, p := range all {
			if dir, isTest := strings.CutSuffix(p.dir(), ".test"); isTest && slices.ContainsFunc(p.Deps, isHeavy) {
				got = append(got, dir)
			}
		}
		switch {
		case len(got) > want:
			t.Errorf("%d test binaries link %s, and the limit is %d. Cure: add your tests to one that linked it before, "+
				"or pass the dependency in.\n\t%s", len(got), short(heavy), want, strings.Join(got, " "))
		case len(got) < want:
			t.Errorf("only %d test binaries link %s now: lower its number in heavyBinaries", len(got), short(heavy))
		}
	}
}
