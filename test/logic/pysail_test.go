package logic

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/logic/suite"
)

// Batch SQL gives none of pysail's queries another answer than real Spark does, and answers 90 % of the plain ones.
// Differences in nullability are counted, and do not fail the test.
func TestPysail(t *testing.T) {
	testenv.Part(t, "spark")
	var all []*suite.File
	groups := readFeatures(t)
	for _, files := range groups {
		all = append(all, files...)
	}
	recordAndSave(t, all)
	b := &batch{t: t, lake: t.TempDir(), sparkNames: true}
	defer b.close()
	var differences string
	for _, group := range []string{suite.PlainGroup, suite.SettingsGroup, suite.SchemaGroup} {
		var r suite.Report
		for _, f := range groups[group] {
			flags.Run(&r, withoutKnownDifferences(t, f), suite.Place{Name: "batch", Applies: isSQL, Run: b.query})
		}
		differences += r.Differences()
		right, refused := r.Count(suite.Right, suite.Nullability), r.Count(suite.Refused, suite.Warned)
		different := r.Count(suite.Accepted, suite.Different)
		t.Logf("%s: %d right, %d refused or warned, %d silently different\n%s",
			group, right, refused, different, r.Summary())
		if different > 0 || group == suite.PlainGroup && right < 9*refused {
			t.Fail()
		}
	}
	flags.Show(t, differences)
}

// readFeatures converts the .feature files below WEIR_PYSAIL whose paths match the regexp WEIR_PYSAIL_FILES.
func readFeatures(t *testing.T) map[string][]*suite.File {
	root := os.Getenv("WEIR_PYSAIL")
	if root == "" {
		testenv.Missing(t, "set WEIR_PYSAIL to the folder that deploy/real/spark.sh pysail prints")
	}
	chosen, err := regexp.Compile(os.Getenv("WEIR_PYSAIL_FILES"))
	must(t, err)
	shorten := strings.NewReplacer("pysail/tests/spark/", "", "features/", "", "/", "-", ".feature", "")
	groups := map[string][]*suite.File{}
	must(t, fs.WalkDir(os.DirFS(root), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".feature" || !chosen.MatchString(path) {
			return err
		}
		text, err := os.ReadFile(filepath.Join(root, path))
		for group, cases := range suite.FeatureCases(string(text)) {
			f, err := suite.Parse(shorten.Replace(path)+"."+group+".logic", cases)
			must(t, err)
			groups[group] = append(groups[group], f)
		}
		return err
	}))
	if len(groups) == 0 {
		t.Fatalf("no chosen .feature file below %s has a query", root)
	}
	return groups
}
