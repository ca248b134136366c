package view_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/internal/secret/viewscript"
)

// A view whose definition has the value of a secret is cleaned without a rebuild, and remembers what to rotate.
func TestResolvedDefinitionIsCleaned(t *testing.T) {
	const clean = "CREATE TABLE t (n INT) WITH ('properties.sasl.username' = '${secret:account}');\n"
	l := newLake(t)
	j := l.run(view.Declaration{Definition: strings.Replace(clean, "${secret:account}", "walnut", 1)})
	j.step(a)
	before, _ := l.record()
	j.redeclare(func(d *view.Declaration) { d.Definition = clean })
	for range 2 {
		check(t, j.start())
		j.step()
		l.has(a)
		after, _ := l.record()
		exposed := l.newest().Metadata().Configuration[viewscript.ExposedProperty]
		if l.info().Definition != clean || exposed != "secret:account" || after.Build != before.Build || after.Version != before.Version+1 {
			t.Errorf("version %d has the definition %q, and has exposed %q", after.Version, l.info().Definition, exposed)
		}
	}
}
