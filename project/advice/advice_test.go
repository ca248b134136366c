package advice

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
)

func inProd(job string) Context {
	writes := func(name, from, to string) api.Resource {
		o := api.Output{Dataset: api.Dataset{Kind: to, Name: "s.t"}, Inputs: []api.Input{{Dataset: api.Dataset{Kind: from}}}}
		return api.Resource{Kind: api.JobResource, Name: name, File: "my jobs/" + name + ".sql", Outputs: []api.Output{o}}
	}
	return For(&api.Project{Environment: "prod", Resources: []api.Resource{
		writes("view", "topic", "table"), writes("mirror", "postgres", "table"), writes("out", "topic", "redis"),
	}}, job)
}

func TestAdapt(t *testing.T) {
	for _, tt := range []struct{ job, message, want string }{
		{"view", "use weir run --fresh: stop", "use weir rebuild --env prod s.t: stop"},
		{"mirror", "with --fresh",
			"with weir cancel --env prod mirror, and then " +
				"weir run --env prod 'my jobs/mirror.sql' --fresh, which drops its state"},
		{"out", "weir run -n --allow-lost-output", "weir run --env prod 'my jobs/out.sql' -n --allow-lost-output"},
		{"out", "--allow-non-restored-state accepts that", "weir apply --env prod --yes accepts that"},
		{"out", "use weir upgrade, and weir run resumes", "use weir apply --env prod, and weir apply --env prod resumes"},
		{"", "run ALTER TABLE in weir sql", "run ALTER TABLE in weir sql --env prod"},
		{"view", "an older weir runs it", "an older weir runs it"},
	} {
		got := inProd(tt.job).Adapt(tt.message)
		if again := inProd(tt.job).Adapt(got); got != tt.want || again != got {
			t.Errorf("%q becomes %q, and then %q, want %q", tt.message, got, again, tt.want)
		}
		if got := (Context{}).Adapt(tt.message); got != tt.message {
			t.Errorf("outside a project, %q becomes %q", tt.message, got)
		}
	}
}

// needNoEnvironment are the words after "weir" that are no commands, or that are commands without a cluster.
var needNoEnvironment = strings.Fields(`build check test explain key dev init ca agent jobmanager taskmanager`)

var (
	continued   = regexp.MustCompile(`([+,])\n`)
	startsFresh = regexp.MustCompile(`(run|with|use|say|or) --fresh|without its state`)
	namesLoss   = regexp.MustCompile(`\blose|Loses|no history`)
)

// Each command that a job, an upgrade or a plan can advise has the environment, and only flags that it takes.
func TestMessagesInTheSource(t *testing.T) {
	tree := os.DirFS("../..")
	manual, err := fs.ReadFile(tree, "docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	help := map[string]string{}
	for _, section := range strings.Split(string(manual), "\n### weir ")[1:] {
		help[strings.Fields(section)[0]] += section
	}
	advised := regexp.MustCompile(`\bweir ([a-z]+)(?: [a-z]+)?( --env prod)?((?: --[a-z-]+)*)`)
	check := func(line string) (faults []string) {
		for _, m := range advised.FindAllStringSubmatch(line, -1) {
			unknown := func(flag string) bool { return !strings.Contains(help[m[1]], flag) }
			if help[m[1]] != "" && !slices.Contains(needNoEnvironment, m[1]) &&
				(m[1] == "upgrade" || m[2] == "" || slices.ContainsFunc(strings.Fields(m[3]), unknown)) {
				faults = append(faults, m[0])
			}
		}
		return faults
	}
	if got := check("weir upgrade --env prod, weir cancel it, weir apply --env prod --fresh"); len(got) != 3 {
		t.Errorf("of three planted faults, it finds %q", got)
	}
	for _, pattern := range strings.Fields(`actors/*.go checkpoint/*.go connectors/*/*.go connectors/*/*/*.go
		jobmanager/*.go jobmanager/*/*.go node/re*.go node/sql*.go project/*.go project/sqljob/*.go project/rebuild/*.go
		project/rebuild/*/*.go web/provision/*.go cmd/weir/deploy/views.go node/fresh_start.go`) {
		files, _ := fs.Glob(tree, pattern)
		for _, file := range files {
			text, err := fs.ReadFile(tree, file)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(continued.ReplaceAllString(string(text), "$1 ")) {
				code, _, _ := strings.Cut(line, "// ")
				if startsFresh.MatchString(code) && !namesLoss.MatchString(code) && !strings.HasSuffix(file, "_test.go") {
					t.Errorf("%s advises a start without state, and does not say what is lost: %s", file, code)
				}
			}
			for line := range strings.Lines(string(text)) {
				code, _, _ := strings.Cut(line, "// ")
				if !strings.Contains(code, "weir ") || strings.Contains(code, "Doc:") || strings.HasSuffix(file, "_test.go") {
					continue
				}
				if faults := check(inProd("view").Adapt(code)); faults != nil {
					t.Errorf("%s: %q does not work in a project: reword it, or extend this package", file, faults)
				}
			}
		}
	}
}
