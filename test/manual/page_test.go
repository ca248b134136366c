package manual

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A page is a Markdown file, divided into code blocks and the lines outside them.
type page struct {
	path   string // from the top of the repository, with slashes
	text   string
	prose  []line
	blocks []block
}

// A line is one line of a page. Numbers start at 1.
type line struct {
	number int
	text   string
}

// A block is a fenced code block.
type block struct {
	line     int    // of the opening fence
	language string // the first word after the fence
	marker   string // the rest of that line, such as fragment=steps
	file     string // the name in a comment on its first line, if any
	text     string
	closed   bool
	valid    bool // weir has accepted it already
}

var (
	fence    = regexp.MustCompile("^( *)(```+)([^`]*)$")
	fileName = regexp.MustCompile(`^(?:#|--) ([\w-][\w./-]*\.(?:yaml|sql|py|conf))\n`)
)

func parsePage(path, text string) *page {
	p := &page{path: path, text: text}
	var open *block
	var indent, ticks string
	for i, s := range strings.Split(text, "\n") {
		var m []string
		if strings.Contains(s, "```") {
			m = fence.FindStringSubmatch(s)
		}
		switch {
		case open == nil && m == nil:
			p.prose = append(p.prose, line{i + 1, s})
		case open == nil:
			language, marker, _ := strings.Cut(strings.TrimSpace(m[3]), " ")
			p.blocks = append(p.blocks, block{line: i + 1, language: language, marker: marker})
			open, indent, ticks = &p.blocks[len(p.blocks)-1], m[1], m[2]
		case m != nil && len(m[2]) >= len(ticks) && m[3] == "":
			if name := fileName.FindStringSubmatch(open.text); name != nil {
				open.file = name[1]
			}
			open.closed = true
			open = nil
		default:
			open.text += strings.TrimPrefix(s, indent) + "\n"
		}
	}
	return p
}

// at names a line of the page at the start of a fault.
func (p *page) at(line int) string { return p.path + ":" + strconv.Itoa(line) + ": " }

// isRecord reports whether the page records a decision or a stored format, and so gives no instructions.
func (p *page) isRecord() bool {
	return strings.HasPrefix(p.path, "docs/rfc/") || strings.HasPrefix(p.path, "docs/internals/format/")
}

// A tree is the files that git would commit.
type tree struct {
	files []string
	pages []*page
}

func readTree(t *testing.T) *tree {
	t.Helper()
	root := testenv.Root(t)
	names, err := exec.Command("git", "-C", root, "ls-files", "-co", "--exclude-standard", "-z").Output()
	if err != nil {
		testenv.Missing(t, "git cannot list the files of this tree: %v", err)
	}
	tr := new(tree)
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		if _, err := os.Lstat(filepath.Join(root, name)); errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but not committed
		}
		tr.files = append(tr.files, name)
		if path.Ext(name) != ".md" {
			continue
		}
		// go test does not see what git reads. Listing the folder makes a new page invalidate the cached result.
		if _, err := os.ReadDir(filepath.Join(root, path.Dir(name))); err != nil {
			t.Fatal(err)
		}
		tr.pages = append(tr.pages, readPage(t, name))
	}
	return tr
}

func readPage(t *testing.T, name string) *page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(testenv.Root(t), name))
	if err != nil {
		t.Fatal(err)
	}
	return parsePage(name, string(text))
}

// sample returns a page for a negative control. Tildes stand for backticks, which a raw string cannot hold.
func sample(text string) *page { return parsePage("sample.md", strings.ReplaceAll(text, "~", "`")) }

// report fails the test with every fault.
func report(t *testing.T, faults []string) {
	t.Helper()
	if len(faults) > 0 {
		t.Errorf("%d faults:\n%s", len(faults), strings.Join(faults, "\n"))
	}
}

// expectFaults fails the test unless there is exactly one fault for each wanted text, in the same order.
func expectFaults(t *testing.T, faults []string, want ...string) {
	t.Helper()
	if !slices.EqualFunc(faults, want, strings.Contains) {
		t.Errorf("got the faults:\n%s\nwant one each with %q", strings.Join(faults, "\n"), want)
	}
}
