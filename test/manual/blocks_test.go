package manual

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/config"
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
	for _, p := range readTree(t).pages {
		if p.path != "README.md" && !strings.HasPrefix(p.path, "docs/") || p.isRecord() {
			continue
		}
		t.Run(p.path, func(t *testing.T) {
			t.Parallel()
			for _, language := range languages {
				report(t, blockFaults(t, p, language))
			}
		})
	}
}

// A folder is where the blocks of one page are checked. It holds their files and their lake.
type folder struct {
	t   *testing.T
	dir string
}

func (f folder) weir(args ...string) error {
	out, err := run(f.t, f.dir, testenv.Weir(f.t), args...)
	if err != nil {
		return fmt.Errorf("weir %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}

func writeFile(t *testing.T, dir, name, text string) {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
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
	f := folder{t, t.TempDir()}
	blocks := p.withHereDocuments()
	for _, b := range blocks {
		if b.file != "" {
			writeFile(t, f.dir, b.file, b.text)
		}
	}
	for _, b := range blocks {
		var err error
		switch {
		case b.language == "yml" && language == "yaml", b.language == "py" && language == "python":
			err = fmt.Errorf("name the block's language %s, so that it is checked", language)
		case b.language != language, language == "python" && b.marker == "fragment":
		case b.marker == "project" && slices.Contains(walkthroughs, p.path): // it needs the project that the walkthrough creates
		case language == "yaml":
			err = f.checkYAML(b)
		case language == "sql" && b.marker == "job":
			writeFile(t, f.dir, "block.sql", b.text)
			err = f.weir("check", "--lake", "lake", "block.sql")
		case b.marker != "":
			err = fmt.Errorf("unknown marker %q", b.marker)
		case language == "python":
			writeFile(t, f.dir, "block.py", b.text)
			err = f.weir("dag", "explain", "block.py")
		default:
			// :day is the parameter that a DAG gives to its SQL tasks.
			writeFile(t, f.dir, "block.sql", b.text)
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
		_, err := config.Parse(f.dir, []byte(b.text))
		return err
	}
	text, err := complete(b)
	if err != nil {
		return err
	}
	writeFile(f.t, f.dir, "block.yaml", text)
	switch {
	case strings.HasSuffix(b.file, ".test.yaml"):
		return f.weir("test", b.file)
	case hasKey(text, "flow") && hasKey(text, "tests"):
		return f.weir("test", "block.yaml")
	case hasKey(text, "flow"):
		return f.weir("check", "block.yaml")
	case hasKey(text, "dag"):
		return f.weir("dag", "explain", "block.yaml")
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
	writeFile(f.t, f.dir, "node.yaml", text+unknown+": true\n")
	// The command always fails. The variable would override a key of the file.
	out, _ := run(f.t, f.dir, "env", "-u", "WEIR_JOB_MANAGER", testenv.Weir(f.t), role, "--config", "node.yaml")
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
			blocks := p.withHereDocuments()
			expectFaults(t, blockFaults(t, p, language), p.at(blocks[len(blocks)-1].line))
		})
	}
	expectFaults(t, blockFaults(t, sample("~~~yaml fragment\n~~~\n~~~yml\n~~~"), "yaml"), "unknown marker", "name the block's language")
}
