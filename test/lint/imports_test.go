package lint

import (
	"fmt"
	"strings"
	"testing"
)

// A package imports no higher layer, and keeps to its restriction.
func TestImports(t *testing.T) {
	var bad []string
	for _, p := range mustPackages(t) {
		bad = append(bad, importFaults(p)...)
	}
	report(t, "the layers and restrictions in test/lint/table_test.go. "+importCure, bad)
}

const importCure = "Cure: declare the small interface that you need, and let a higher layer pass it in"

// importFaults compares the direct imports of p with the layers and the restrictions.
func importFaults(p *pkg) (bad []string) {
	dir := p.dir()
	from := layerOf(dir)
	if from < 0 {
		return []string{dir + " is in no layer: move it into one of the top-level folders"}
	}
	h, folder, _ := restrictionOf(dir)
	for _, imported := range p.Imports {
		to, inModule := strings.CutPrefix(imported, module+"/")
		third := strings.Contains(topFolder(imported), ".")
		switch {
		case inModule && belongs(imported, folder):
		case inModule && layerOf(to) > from && dir != aboveItsLayer:
			bad = append(bad, fmt.Sprintf("%s imports %s, of the higher layer %s", dir, to, layers[layerOf(to)].name))
		case matches(h.never, imported):
			bad = append(bad, fmt.Sprintf("%s imports %s: %s never does", dir, to, h.path))
		case h.only != nil && third && !matches(exactly(h.only), imported):
			bad = append(bad, fmt.Sprintf("%s imports %s: outside std %s imports only %s", dir, to, h.path, names(h.only)))
		}
	}
	return bad
}

// belongs reports whether the imported package has the restriction of folder.
func belongs(imported, folder string) bool {
	_, f, ok := restrictionOf(strings.TrimPrefix(imported, module+"/"))
	return ok && f == folder
}

// exactly makes "stream" mean that package alone, and not stream/streamtest; what
// may be imported is always named in full, connectors/internal excepted.
func exactly(only []string) []string {
	out := make([]string, len(only))
	for i, o := range only {
		out[i] = "=" + o
		if strings.HasSuffix(o, "/internal") {
			out[i] = o
		}
	}
	return out
}

func short(path string) string { return strings.TrimPrefix(path, module+"/") }

func names(paths []string) string {
	if len(paths) == 0 {
		return "nothing"
	}
	out := make([]string, len(paths))
	for i, p := range paths {
		out[i] = short(p)
	}
	return strings.Join(out, ", ")
}

// What a job links from us is std, stream, spi, kernel, dataflow and duration, and its
// connectors' declarations: everything else would have to be the identical build
// in job and worker.
func TestJobClosure(t *testing.T) {
	base := within("dataflow", "internal/duration", "internal/radix", "stream", "stream/spi", "stream/internal/kernel")
	var bad []string
	for _, p := range mustPackages(t) {
		dir := p.dir()
		h, folder, _ := restrictionOf(dir)
		if dir != "stream" && dir != "stream/pattern" && (h.path != "connectors/*" || dir != folder) {
			continue
		}
		for _, d := range p.Deps {
			standard := !strings.Contains(topFolder(d), ".")
			if standard || matches(exactly(base), d) || matches(within("connectors/internal"), d) {
				continue
			}
			bad = append(bad, fmt.Sprintf("%s depends on %s", dir, short(d)))
		}
	}
	report(t, "a job's closure is std, "+names(base)+" and declarations. Cure: move what needs more into connectors/X/driver, or out of stream", bad)
}

// No core package depends on an optional part, not even through other packages.
func TestCoreLinksNoOptionalPart(t *testing.T) {
	report(t, "only programs and some public packages link optional parts. Cure: let the program pass the part in",
		optionalFaults(mustPackages(t)))

	linking := func(dir string) *pkg { return &pkg{ImportPath: module + "/" + dir, Deps: within("flow/nifi/el")} }
	got := optionalFaults([]*pkg{linking("flow/flowjob"), linking("flow"), linking("flow/from"), linking("cmd/weir")})
	if len(got) != 1 || got[0] != "flow/flowjob depends on flow/nifi/el" {
		t.Errorf("the planted import is reported as %q", got)
	}
}

func optionalFaults(pkgs []*pkg) (bad []string) {
	for _, p := range pkgs {
		isProgram := layerOf(p.dir()) == len(layers)-1
		if isProgram || matches(optionalParts, p.ImportPath) || matches(optionalUsers, p.ImportPath) {
			continue
		}
		for _, d := range p.Deps {
			if matches(optionalParts, d) {
				bad = append(bad, fmt.Sprintf("%s depends on %s", p.dir(), short(d)))
			}
		}
	}
	return bad
}

// The rules notice what they should.
func TestImportFaults(t *testing.T) {
	for _, tt := range []struct {
		dir, imports, want string
	}{
		{"dataflow", "fmt", ""},
		{"dataflow", "os", "never"},
		{"dataflow", module + "/internal/clock", "imports only nothing"},
		{"dataflow", "github.com/x/y", "imports only nothing"},
		{"state", module + "/dataflow", ""},
		{"state", module + "/checkpoint", "never"},
		{"checkpoint", module + "/internal/objstore", ""},
		{"checkpoint", "github.com/cockroachdb/pebble/v2/sstable", "never"},
		{"actors", module + "/actors/subtask", ""},
		{"actors/subtask", module + "/stream/spi", ""},
		{"actors/subtask", module + "/stream", "never"},
		{"actors", "github.com/hashicorp/raft", "never"},
		{"stream", module + "/stream/internal/kernel", ""},
		{"stream", "github.com/x/y", "imports only dataflow"},
		{"stream", module + "/stream/streamtest", "imports only"},
		{"stream/internal/kernel", "os/exec", "never"},
		{"stream/pattern", module + "/stream", ""},
		{"stream/pattern", module + "/stream/internal/kernel", "imports only stream"},
		{"connectors/kafka", module + "/stream", ""},
		{"connectors/kafka", module + "/connectors/internal/option", ""},
		{"connectors/kafka", module + "/connectors/delta", "imports only"},
		{"connectors/kafka", "github.com/twmb/franz-go/pkg/kgo", "imports only"},
		{"connectors/kafka/driver", "github.com/twmb/franz-go/pkg/kgo", ""},
		{"connectors/kafka/driver", module + "/connectors/kafka", ""},
		{"connectors/kafka/driver", module + "/connectors/delta", ""},
		{"connectors/kafka/driver", module + "/state", "higher layer engine"},
		{"jobmanager", module + "/checkpoint", ""},
		{"jobmanager", module + "/jobmanager/fsm", ""},
		{"jobmanager", module + "/actors", "never"},
		{"jobmanager", module + "/stream/spi", ""},
		{"jobmanager", module + "/taskmanager", "never"},
		{"jobmanager", module + "/jobmanager/job", ""},
		{"jobmanager/job", module + "/jobmanager/fsm", ""},
		{"jobmanager/job", module + "/jobmanager", "imports only"},
		{"jobmanager/job", module + "/internal/objstore", "imports only"},
		{"api", module + "/jobmanager", "never"},
		{"api", module + "/web", "higher layer"},
		{"api", module + "/node", "higher layer"},
		{"cmd/weir", "github.com/danielgtaylor/huma/v2/sse", "never"},
		{"taskmanager", module + "/taskmanager/exchange", ""},
		{"taskmanager/attempt", module + "/checkpoint", ""},
		{"taskmanager/attempt", module + "/taskmanager", "imports only"},
		{"taskmanager/attempt", module + "/actors", "imports only"},
		{"taskmanager/exchange", module + "/actors", ""},
		{"taskmanager/exchange", module + "/internal/control", "never"},
		{"taskmanager/process", module + "/internal/control", ""},
		{"taskmanager/process", module + "/taskmanager/exchange", "never"},
		{"taskmanager/process", module + "/actors", "never"},
		{"internal/control", module + "/internal/control/remote", "imports only"},
		{"internal/control/remote", module + "/internal/control", ""},
		{"internal/control/remote", module + "/cluster", "higher layer"},
		{"deltalake", module + "/deltalake/expr", ""},
		{"deltalake/column", module + "/deltalake/expr", "imports only"},
		{"deltalake/column", module + "/deltalake", "imports only"},
		{"deltalake/expr", module + "/deltalake/column", ""},
		{"deltalake/expr", module + "/deltalake/internal/parquet", "imports only"},
		{"deltalake/internal/parquet", module + "/deltalake/expr", ""},
		{"internal/objstore/s3", module + "/internal/objstore", ""},
		{"internal/objstore/objstoretest", module + "/internal/objstore", ""},
		{"deltalake", module + "/internal/objstore", "never"},
		{"node", module + "/cmd/weir", "higher layer programs"},
		{"util", "fmt", "in no layer"},
		{"internal/x", module + "/state", "higher layer engine"},
		{"stream/streamtest", module + "/actors/subtask", ""},
	} {
		got := strings.Join(importFaults(&pkg{ImportPath: module + "/" + tt.dir, Imports: []string{tt.imports}}), "; ")
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s importing %s: %q, want %q", tt.dir, tt.imports, got, tt.want)
		}
	}
}
