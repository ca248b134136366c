package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// This file chooses the parts for make test-changed.
//
// The programs import every package, so "all tests that depend on the change" would be all tests. Each part therefore
// names its subjects: the packages that it is about. From a changed package, the search follows the importers upwards,
// and stops on each path at the first subject.
//
//	connectors/redis/driver                                        is a subject of connectors
//	connectors/internal/upsert  <- connectors/postgres/driver ...  reaches databases, but not what imports those
//	dataflow                    <- nearly everything               reaches nearly every part

// subjects has the subjects of each part. A folder includes those below it, unless they are named themselves.
var subjects = map[string][]string{
	"faults": {"actors", "checkpoint", "cluster", "jobmanager", "taskmanager", "state", "node", "broker", "bench",
		"connectors/delta", "connectors/failover", "test/faults", "test/rig"},
	"stores": {"internal/objstore", "deltalake/cloud", "internal/ftp"},
	"random": {"actors", "checkpoint", "state", "stream", "jobmanager/job", "jobmanager/fsm", "taskmanager/attempt",
		"test/minicluster"},
	"releases": {"stream", "local", "api", "flow", "examples", "state", "checkpoint", "jobmanager/fsm", "taskmanager/pack",
		"deltalake", "sql/plan", "deploy"},
	"projects": {"project", "cmd", "node/findings", "node/projects", "sql/udf", "sql/index", "test/jobs", "test/rig"},
	"sql": {"sql/exec", "sql/plan", "sql/optimize", "sql/streaming", "sql/pgwire", "connectors/view", "jobmanager/rounds",
		"jobmanager/chain", "internal/flink", "test/jobs"},
	"tables":    {"deltalake", "connectors/delta", "catalog", "sql"},
	"spark":     {"deltalake/dialect", "sql/resolve", "sql/ducksql", "test/logic", "test/lakehouse"},
	"pyspark":   {"sql/connect", "cmd/weir-sql", "cmd/weir/pyspark"},
	"kafka":     {"connectors/kafka", "broker", "formats/avro"},
	"databases": {"connectors/postgres", "connectors/mysql"},
	"connectors": {"connectors/redis", "connectors/mqtt", "connectors/http", "connectors/files", "connectors/tail",
		"connectors/flume", "connectors/socket"},
	"airflow": {"schedule", "project/dagfolder", "node/supervisor"},
	"console": {"web", "api"},
}

// subjectOf returns the parts that have a package as their subject.
func subjectOf(subjects map[string][]string, dir string) (parts []string) {
	for ; dir != "." && parts == nil; dir = path.Dir(dir) {
		for part, folders := range subjects {
			if slices.Contains(folders, dir) {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// importers maps the folder of each package of the module to the folders of the packages that import it.
type importers map[string][]string

func listImporters() (importers, error) {
	out, err := exec.Command("go", "list", "-e", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"...").Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	graph := importers{}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		from := strings.TrimPrefix(paths[0], module)
		graph[from] = append(graph[from], nil...) // also a package that nothing imports is a key
		for _, imported := range paths[1:] {
			if dir, ok := strings.CutPrefix(imported, module); ok {
				graph[dir] = append(graph[dir], from)
			}
		}
	}
	return graph, nil
}

// packageOf returns the package in or below whose folder a file lies, which covers embedded files and test data.
func (g importers) packageOf(file string) (dir string, ok bool) {
	for dir = path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if _, ok := g[dir]; ok {
			return dir, true
		}
	}
	return "", false
}

// A selection is what make test-changed runs after make test.
type selection struct {
	parts    map[string]bool // at their quick size
	packages map[string]bool // that changed, for the race detector
	slow     []string        // changed tests that the quick size leaves out
}

// selectFor chooses for a list of changed files.
func selectFor(tree fs.FS, graph importers, subjects map[string][]string, files []string) (selection, error) {
	s := selection{parts: map[string]bool{}, packages: map[string]bool{}}
	visited := map[string]bool{}
	var visit func(dir string)
	visit = func(dir string) {
		if visited[dir] {
			return
		}
		visited[dir] = true
		parts := subjectOf(subjects, dir)
		for _, part := range parts {
			s.parts[part] = true
		}
		if parts == nil {
			for _, importer := range graph[dir] {
				visit(importer)
			}
		}
	}

	scopes, err := readScopes(tree)
	if err != nil {
		return s, err
	}
	for _, file := range files {
		listed := false
		for _, scope := range scopes {
			if !strings.HasSuffix(file, ".go") && scope.has(file) {
				s.parts[scope.part], listed = true, true
			}
		}
		dir, inPackage := graph.packageOf(file)
		if listed || !inPackage || strings.HasSuffix(file, ".md") {
			continue
		}
		s.packages[dir] = true
		if !strings.HasSuffix(file, "_test.go") {
			visit(dir)
		} else if err := s.addTests(tree, file); err != nil {
			return s, err
		}
	}
	if len(s.packages) > 0 {
		s.parts["race"] = true
	}
	return s, nil
}

// addTests selects the parts of the tests in a changed file.
func (s *selection) addTests(tree fs.FS, file string) error {
	source, err := fs.ReadFile(tree, file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the change deletes it
	} else if err != nil {
		return err
	}
	tests, err := testsIn(file, source)
	for _, t := range tests {
		for _, part := range t.parts {
			s.parts[part] = true
			if !t.quick {
				s.slow = append(s.slow, fmt.Sprintf("%s %s (make test-%s)", t.dir, t.name, part))
			}
		}
	}
	return err
}

// printChanged prints a line with the parts that the differences between a commit and the working tree concern, and a
// line with the packages that changed.
func printChanged(base string, out io.Writer) error {
	changed, err := exec.Command("git", "diff", "-z", "--name-only", "--no-renames", "--end-of-options", base, "--").Output()
	if err != nil {
		return fmt.Errorf("%q is not a commit: name the one that your change starts from, as in BASE=main", base)
	}
	untracked, err := exec.Command("git", "ls-files", "-z", "--others", "--exclude-standard").Output()
	if err != nil {
		return fmt.Errorf("git cannot list the new files: %w", err)
	}
	graph, err := listImporters()
	if err != nil {
		return err
	}
	s, err := selectFor(os.DirFS("."), graph, subjects, strings.Split(string(changed)+string(untracked), "\x00"))
	fmt.Fprintln(out, strings.Join(slices.Sorted(maps.Keys(s.parts)), " "))
	for _, dir := range slices.Sorted(maps.Keys(s.packages)) {
		fmt.Fprint(out, module+dir, " ")
	}
	fmt.Fprintln(out)
	if os.Getenv("SIZE") == "quick" {
		for _, test := range s.slow {
			fmt.Fprintln(os.Stderr, "NOT RUN at the quick size, although its file changed:", test)
		}
	}
	return err
}
