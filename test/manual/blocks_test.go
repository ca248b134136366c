package manual

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/test/rig"
)

// weir accepts every flow, YAML DAG, configuration file and SQL statement of the manual.
func TestBlocks(t *testing.T) {
	t.Parallel()
	checkBlocks(t, "yaml", "sql")
}

// weir accepts every Airflow DAG file of the manual.
func TestPythonBlocks(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "python3")
	checkBlocks(t, "python")
}

func checkBlocks(t *testing.T, languages ...string) {
	pages := slices.DeleteFunc(readTree(t).pages, func(p *page) bool {
		return p.path != "README.md" && !strings.HasPrefix(p.path, "docs/") || p.isRecord()
	})
	if slices.Contains(languages, "yaml") {
		markValidFlows(t, pages...)
	}
	for _, p := range pages {
		t.Run(p.path, func(t *testing.T) {
			t.Parallel()
			for _, language := range languages {
				report(t, blockFaults(t, p, language))
			}
		})
	}
}

// markValidFlows checks the flows without tests in one run of weir, because a start costs more than a check. A flow
// that does not pass, perhaps for lack of another file of its page, is checked again by blockFaults.
func markValidFlows(t *testing.T, pages ...*page) {
	f, flows := newFolder(t), map[string]*block{}
	for _, p := range pages {
		if slices.ContainsFunc(p.withHereDocuments(), func(b block) bool { return b.file == config.FileName }) {
			continue // its flows are part of a project
		}
		for i, b := range p.blocks {
			if b.language != "yaml" {
				continue
			}
			if text, err := complete(b); err == nil && hasKey(text, "flow") && !hasKey(text, "tests") {
				name := fmt.Sprintf("flow-%d.yaml", len(flows))
				f.Write(name, text)
				flows[name] = &p.blocks[i]
			}
		}
	}
	if len(flows) == 0 {
		return
	}
	out, _ := f.Try("", slices.AppendSeq([]string{"check"}, maps.Keys(flows))...)
	for name, b := range flows {
		b.valid = strings.Contains(out, name+" is valid\n")
	}
}

// A folder is where the blocks of one page are checked. It holds their files and their lake.
type folder struct{ rig.Folder }

func newFolder(t *testing.T) folder {
	f := rig.NewFolder(t)
	f.Env = environment(noCluster)
	return folder{f}
}

func (f folder) weir(args ...string) error {
	_, err := f.Try("", args...)
	return err
}

// languageOf gives the language of a file by its extension.
var languageOf = map[string]string{".yaml": "yaml", ".sql": "sql", ".py": "python"}

// withHereDocuments returns the page's blocks, and as further blocks the files that its shell blocks write.
func (p *page) withHereDocuments() (blocks []block) {
	for _, b := range p.blocks {
		blocks = append(blocks, b)
		if b.language != "sh" {
			continue
		}
		for _, c := range splitScript(b.text) {
			if language := languageOf[path.Ext(c.writes())]; language != "" {
				file := block{line: b.line + c.line, language: language, file: c.writes(), text: c.input}
				if language == "sql" && strings.Contains(c.input, "CREATE MATERIALIZED VIEW") {
					file.marker = "job"
				}
				blocks = append(blocks, file)
			}
		}
	}
	return blocks
}

// blockFaults checks the page's blocks of one language.
func blockFaults(t *testing.T, p *page, language string) (faults []string) {
	f := newFolder(t)
	blocks := p.withHereDocuments()
	for _, b := range blocks {
		if b.file != "" {
			f.Write(b.file, b.text)
		}
	}
	for _, b := range blocks {
		var err error
		switch {
		case b.language == "yml" && language == "yaml", b.language == "py" && language == "python":
			err = fmt.Errorf("name the block's language %s, so that it is checked", language)
		case b.valid, b.language != language, language == "python" && b.marker == "fragment":
		case b.marker == "project" && slices.Contains(walkthroughs, p.path): // it needs the project that the walkthrough creates
		case language == "yaml":
			err = f.checkYAML(b)
		case language == "sql" && b.marker == "job":
			f.Write("block.sql", b.text)
			err = f.weir("check", "--lake", "lake", "block.sql")
		case b.marker != "":
			err = fmt.Errorf("unknown marker %q", b.marker)
		case language == "python":
			f.Write("block.py", b.text)
			err = f.weir("explain", "block.py")
		default:
			// :day is the parameter that a DAG gives to its SQL tasks.
			f.Write("block.sql", b.text)
			err = f.weir("sql", "--lake", "lake", "--param", "day=2026-03-01", "-f", "block.sql")
		}
		if err != nil {
			faults = append(faults, p.at(b.line)+err.Error())
		}
	}
	return faults
}

// hasKey reports whether a YAML document has one of the top-level keys, which are separated by "|".
func hasKey(text, keys string) bool {
	return regexp.MustCompile(`(?m)^(` + keys + `):`).MatchString(text)
}

// complete turns a fragment into a whole file.
func complete(b block) (string, error) {
	text := b.text
	under := func(key string) {
		if !hasKey(text, key) {
			text = key + ":\n  " + strings.ReplaceAll(text, "\n", "\n  ") + "\n"
		}
	}
	switch b.marker {
	case "":
		return text, nil
	case "fragment=tasks":
		under("tasks")
		return "dag: fragment\n" + text, nil
	case "fragment=steps":
		under("steps")
	case "fragment=source", "fragment=sink":
	default:
		return "", fmt.Errorf("unknown marker %q", b.marker)
	}
	if !hasKey(text, "source|sources") {
		text += "source: {kafka: input}\n"
	}
	if !hasKey(text, "sink|sinks") {
		text += "sink: {kafka: output}\n"
	}
	return "flow: fragment\n" + text, nil
}

func (f folder) checkYAML(b block) error {
	if hasKey(b.text, "project") { // its other files are not on the page
		_, err := config.Parse(f.Dir, []byte(b.text))
		return err
	}
	text, err := complete(b)
	if err != nil {
		return err
	}
	f.Write("block.yaml", text)
	switch {
	case strings.HasSuffix(b.file, ".test.yaml"):
		return f.weir("test", b.file)
	case hasKey(text, "flow") && hasKey(text, "tests"):
		return f.weir("test", "block.yaml")
	case hasKey(text, "flow"):
		return f.weir("check", "block.yaml")
	case hasKey(text, "dag"):
		return f.weir("explain", "block.yaml")
	}
	asJobManager := f.checkConfiguration("jobmanager", text)
	if asJobManager == nil {
		return nil
	}
	asTaskManager := f.checkConfiguration("taskmanager", text)
	if asTaskManager == nil {
		return nil
	}
	return fmt.Errorf("the block is neither a flow, a DAG nor the configuration of a node:\n%w\n%w", asJobManager, asTaskManager)
}

// checkConfiguration must not start a node with the addresses of an example. It therefore adds an unknown key. weir
// reports all mistakes in a file at once, so the rest is valid if that key is the only mistake.
func (f folder) checkConfiguration(role, text string) error {
	const unknown = "key-that-prevents-the-start"
	f.Write("node.yaml", text+unknown+": true\n")
	// The command always fails. WEIR_JOB_MANAGER would override a key of the file.
	f.Env = rig.Environ()
	printed, _ := f.Command(f.Context(), role, "--config", "node.yaml").CombinedOutput()
	out := string(printed)
	if strings.Count(out, "node.yaml:") != 1 || !strings.Contains(out, `"`+unknown+`"`) {
		return fmt.Errorf("weir %s says:\n%s", role, out)
	}
	return nil
}

func TestBlocksFindMistakes(t *testing.T) {
	t.Parallel()
	const flow = "flow: a\nsource: {kafka: a}\nsink: {kafka: b}\n"
	for _, tt := range []struct{ name, fence, good, bad string }{
		{"flow", "yaml", flow, flow + "stepz: []"},
		{"flow test", "yaml", flow + "tests: [{given: [{a: 1}], expect: [{a: 1}]}]", flow + "tests: [{given: [{a: 1}], expect: [{a: 2}]}]"},
		{"steps", "yaml fragment=steps", "- where: upper(a) = 'A'", "- where: uper(a) = 'A'"},
		{"source", "yaml fragment=source", "source: {kafka: a}", "source: {kafak: a}"},
		{"sink", "yaml fragment=sink", "sink: {files: out}", "sink: {files: {}}"},
		{"DAG", "yaml", "dag: a\ntasks: {a: {shell: date}}", "dag: a\ntasks: {a: {sql: gone.sql}}"},
		{"tasks", "yaml fragment=tasks", "a: {shell: date}\nb: {shell: date, after: a}", "b: {shell: date, after: a}"},
		{"configuration", "yaml", "slots: 2", "slots: many"},
		{"unclassified", "yaml", "lease: 8s", "steps: []"},
		{"here-document", "sh", "cat > a.yaml <<'END'\n" + flow + "END", "cat > a.yaml <<'END'\nflow: a\nEND"},
		{"SQL", "sql", "CREATE TABLE a.b (c int);", "SELECT d FROM a.b;"},
		{"Airflow", "python", "from airflow.sdk import DAG, task\nwith DAG('a'):\n    task(lambda: 1, task_id='a')()", "import airflow.providers.amazon"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			language := strings.Replace(strings.Fields(tt.fence)[0], "sh", "yaml", 1)
			if language == "python" {
				testenv.Program(t, "python3")
			}
			p := sample(fmt.Sprintf("~~~%s\n%s\n~~~\n~~~%[1]s\n%[3]s\n~~~", tt.fence, tt.good, tt.bad))
			markValidFlows(t, p)
			blocks := p.withHereDocuments()
			expectFaults(t, blockFaults(t, p, language), p.at(blocks[len(blocks)-1].line))
		})
	}
	expectFaults(t, blockFaults(t, sample("~~~yaml fragment\n~~~\n~~~yml\n~~~"), "yaml"), "unknown marker", "name the block's language")
}
