package manual

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Every relative link leads to a file and a heading that exist, and links lead from the README to every page.
func TestLinks(t *testing.T) {
	report(t, linkFaults(readTree(t)))
}

var (
	codeSpan    = regexp.MustCompile("```.+?```|``.+?``|`[^`]+`")
	linkTarget  = regexp.MustCompile(`\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)`)
	heading     = regexp.MustCompile(`^#{1,6} +(.*\S)`)
	notInAnchor = regexp.MustCompile(`\]\([^)]*\)|[^\p{L}\p{N}_ -]`)
)

// links returns the targets of the page's links, each with its line.
func (p *page) links() (targets []line) {
	for _, l := range p.prose {
		for _, m := range linkTarget.FindAllStringSubmatch(codeSpan.ReplaceAllString(l.text, ""), -1) {
			targets = append(targets, line{l.number, m[1] + m[2]})
		}
	}
	return targets
}

// anchors returns the anchors that GitHub gives the page's headings.
func (p *page) anchors() (anchors []string) {
	seen := map[string]int{}
	for _, l := range p.prose {
		m := heading.FindStringSubmatch(l.text)
		if m == nil {
			continue
		}
		name := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		anchor := name
		if seen[name] > 0 {
			anchor += "-" + strconv.Itoa(seen[name])
		}
		seen[name]++
		anchors = append(anchors, anchor)
	}
	return anchors
}

// has reports whether name is a file or a folder of the tree.
func (tr *tree) has(name string) bool {
	folder := name + "/"
	return name == "." || slices.ContainsFunc(tr.files, func(f string) bool { return f == name || strings.HasPrefix(f, folder) })
}

// shownAt returns the page that a reader sees at name: the file itself, or the README of a folder. It may be nil.
func (tr *tree) shownAt(name string) *page {
	readme := path.Join(name, "README.md")
	for _, p := range tr.pages {
		if p.path == name || p.path == readme {
			return p
		}
	}
	return nil
}

func linkFaults(tr *tree) (faults []string) {
	leadsTo, anchors := map[*page][]*page{}, map[*page][]string{}
	for _, p := range tr.pages {
		anchors[p] = p.anchors()
	}
	for _, p := range tr.pages {
		for _, l := range p.links() {
			u, err := url.Parse(l.text)
			if err != nil {
				faults = append(faults, p.at(l.number)+err.Error())
				continue
			}
			if u.Scheme != "" {
				continue
			}
			name := p.path
			if u.Path != "" {
				name = path.Join(path.Dir(p.path), u.Path)
			}
			target := tr.shownAt(name)
			switch {
			case !tr.has(name):
				faults = append(faults, p.at(l.number)+"there is no file "+name)
			case u.Fragment != "" && !slices.Contains(anchors[target], u.Fragment):
				faults = append(faults, p.at(l.number)+name+" has no heading #"+u.Fragment)
			}
			for _, other := range tr.pages {
				listed := target == nil && path.Dir(other.path) == name // a folder without a README shows its files
				if other == target || listed {
					leadsTo[p] = append(leadsTo[p], other)
				}
			}
		}
	}
	reached := []*page{tr.shownAt(".")}
	for i := 0; i < len(reached); i++ {
		for _, p := range leadsTo[reached[i]] {
			if !slices.Contains(reached, p) {
				reached = append(reached, p)
			}
		}
	}
	for _, p := range tr.pages {
		if !slices.Contains(reached, p) && !strings.Contains(p.path, "/testdata/") {
			faults = append(faults, p.path+": no chain of links leads here from README.md")
		}
	}
	return faults
}

func TestLinksFindMistakes(t *testing.T) {
	tr := &tree{files: []string{"main.go"}}
	for _, f := range [][2]string{
		{"README.md", "[a](docs/a.md#the-weir-run-command) [b](docs/a.md#twice-1) [c](docs/rfc) [d](https://example.com/x)\n" +
			"[e](docs/gone.md)\n[f](docs/a.md#gone)\n`[g](code.md)` [h](main.go) [i](examples#others)"},
		{"docs/a.md", "# The `weir run` command\n## Twice\n## Twice\n```sh\n# gone\n```\n[up](../README.md) [here](#nowhere)"},
		{"docs/rfc/one.md", ""},
		{"examples/README.md", "## Others"},
		{"docs/island.md", "[itself](island.md)"},
	} {
		tr.files = append(tr.files, f[0])
		tr.pages = append(tr.pages, parsePage(f[0], f[1]))
	}
	expectFaults(t, linkFaults(tr), "README.md:2: there is no file docs/gone.md", "README.md:3: docs/a.md has no heading #gone",
		"docs/a.md:7: docs/a.md has no heading #nowhere", "docs/island.md: no chain of links")
}
