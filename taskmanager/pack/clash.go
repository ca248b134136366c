package pack

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
)

// This file finds dependency conflicts, here called clashes, between a job and the weir executable that is to load it
// (the host). Go refuses a plugin unless every module that both link has exactly the same version, and its own error
// does not say what to do. The versions are therefore compared before compiling, and each conflict comes with a remedy:
//
//	example.com/lib: the job has v1.3.0, this weir v1.2.0: go get example.com/lib@v1.2.0 in the job's module, ...
//
// Modules that only one side links never conflict.

// A Clash is a module that the job and weir would link in different versions.
type Clash struct {
	Module string `json:"module"`
	Job    string `json:"job"`  // version after version selection, "=> other" where it is replaced
	Weir   string `json:"weir"` // version that weir is linked with
	Cure   string `json:"cure"` // what the user can do about it

	selected string // the version that --fix excludes; "" if excluding does not help
	pin      string // the version that --fix requires; "" if it cannot fix this conflict
}

func (c Clash) String() string {
	return fmt.Sprintf("%s: the job has %s, this weir %s: %s", c.Module, c.Job, c.Weir, c.Cure)
}

// A ClashError holds every clash of a job with the weir that would load it.
type ClashError struct{ Clashes []Clash }

func (e *ClashError) Error() string {
	lines := make([]string, len(e.Clashes))
	for i, c := range e.Clashes {
		lines[i] = c.String()
	}
	return strings.Join(lines, "\n")
}

// goModule is a module as `go list` prints it.
type goModule struct {
	Path, Version, Dir, GoMod, GoVersion string
	Main                                 bool
	Replace                              *goModule
}

// linked describes where a module's code comes from: a version, a replacement or a source tree.
func (m *goModule) linked() string {
	switch {
	case m.Replace != nil:
		return strings.TrimSpace("=> " + m.Replace.Path + " " + m.Replace.Version)
	case m.Version == "":
		return "a source tree"
	}
	return m.Version
}

func linkedInHost(m *debug.Module) string {
	if m.Replace != nil {
		return strings.TrimSpace("=> " + m.Replace.Path + " " + m.Replace.Version)
	}
	return m.Version
}

// findClashes compares the modules of a job's packages with those of the host. tree is the weir source tree that the
// job is built with, or "" if weir is required by version.
func findClashes(deps []goPackage, info *debug.BuildInfo, tree string) []Clash {
	host := map[string]*debug.Module{}
	for _, d := range info.Deps {
		host[d.Path] = d
	}
	var out []Clash
	seen := map[string]bool{}
	for _, p := range deps {
		m := p.Module
		if m == nil || seen[m.Path] {
			continue
		}
		seen[m.Path] = true
		if m.Path == weirModule {
			out = append(out, weirClash(m, info, tree)...)
			continue
		}
		h := host[m.Path]
		if h == nil || linkedInHost(h) == m.linked() {
			continue
		}
		out = append(out, clashOf(m, h, tree))
	}
	slices.SortFunc(out, func(a, b Clash) int { return cmp.Compare(a.Module, b.Module) })
	return out
}

// clashOf describes the conflict between the job's module m and the host's module h, and chooses the remedy.
func clashOf(m *goModule, h *debug.Module, tree string) Clash {
	c := Clash{Module: m.Path, Job: m.linked(), Weir: linkedInHost(h)}
	switch {
	case h.Replace != nil:
		c.Cure = "weir build --static"
	case m.Main:
		c.Cure = "take it out of the workspace and require " + h.Version + ", or weir build --static"
	case m.Replace != nil:
		c.pin = h.Version
		c.Cure = "drop the replacement in the job's go.mod, or weir build --fix"
	// Go selects at least the version that the tree requires. A lower one than the host's means that the tree has
	// changed since the host was built.
	case tree != "" && isOlderVersion(m.Version, h.Version):
		c.Cure = "this weir is not built from " + tree + " as it is now: build it again there"
	default:
		c.pin, c.selected = h.Version, m.Version
		c.Cure = fmt.Sprintf("go get %s@%s in the job's module, or weir build --fix", m.Path, h.Version)
	}
	return c
}

// weirClash checks weir's own module. Job and host must both use a source tree, or both the same version.
func weirClash(m *goModule, info *debug.BuildInfo, tree string) []Clash {
	version := Release(info)
	switch {
	case version == "" && m.Version == "", version != "" && m.Version == version && m.Replace == nil:
		return nil // whether two trees are equal shows only when the plugin is loaded
	case version == "":
		return []Clash{{Module: weirModule, Job: m.linked(), Weir: "a source tree", Cure: "name the tree with --weir-source, or weir build --static"}}
	case m.Version == "" || m.Replace != nil:
		return []Clash{{Module: weirModule, Job: m.linked(), Weir: version, Cure: "build weir from that tree, or weir build --static"}}
	}
	c := Clash{Module: weirModule, Job: m.Version, Weir: version, pin: version, selected: m.Version}
	c.Cure = fmt.Sprintf("go get %s@%s in the job's module, or install weir %s", weirModule, version, m.Version)
	return []Clash{c}
}

// Release returns the version of a weir that was installed with `go install MODULE/cmd/weir@VERSION`. It returns "" for
// one that was built from a source tree, whose packages have no version even if the tree is tagged.
func Release(info *debug.BuildInfo) string {
	if info.Main.Path != weirModule || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == "vcs" {
			return ""
		}
	}
	return info.Main.Version
}

// isOlderVersion reports whether version a precedes b. A pre-release precedes its release.
func isOlderVersion(a, b string) bool {
	na, pa := parseVersion(a)
	nb, pb := parseVersion(b)
	c := slices.Compare(na, nb)
	if c != 0 {
		return c < 0
	}
	switch {
	case pa == "" || pb == "":
		return pa != "" && pb == ""
	}
	return pa < pb // enough for pseudo-versions: they begin with their time
}

func parseVersion(v string) (n []int, pre string) {
	v, _, _ = strings.Cut(strings.TrimPrefix(v, "v"), "+")
	v, pre, _ = strings.Cut(v, "-")
	for _, part := range strings.Split(v, ".") {
		k := 0
		if _, err := fmt.Sscanf(part, "%d", &k); err != nil {
			return nil, ""
		}
		n = append(n, k)
	}
	return n, pre
}
