package pack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/control"
)

// This file implements "weir build", which compiles a job's Go package into a pack, the file that is deployed to a
// cluster. The steps are:
//
//	1. find the package and its function Build
//	2. generate a main package around it, in a temporary workspace (workspace.go)
//	3. compare the job's module versions with weir's, which a Go plugin must match exactly (clash.go)
//	4. compile a plugin, or a static executable that contains the worker too
//	5. load the result in a scratch process to get the job's graph (inspect.go), and write the pack
//
// With Fix, conflicting modules are pinned to weir's versions. If that does not build, the result is a static pack.
//
// Invariants:
//   - The user's source files and go.mod are never modified.
//   - A pack is written only after its code has been loaded successfully.

// BuildOptions configures Build. A zero field means its default.
type BuildOptions struct {
	Dir        string            // folder of the job's package; required
	Out        string            // pack to write; the package's name + ".wj" in the working folder
	Name       string            // default pipeline; the package's name
	Params     map[string]string // the job's parameters when its graph is built for the manifest
	WeirSource string            // weir's source tree; found through the job's go.mod or near this executable
	Fix        bool              // pin conflicting modules to weir's versions, or else make a static pack
	Static     bool              // make a static pack: job and worker as one executable
	Sign       string            // file of the private key that signs the pack; unsigned
	Host       *debug.BuildInfo  // of the weir that will load the plugin; this process's
	Apart      []string          // the command of the scratch process, as in Loader.Apart; required
	Step       func(step string) // called with a description of each step; may be nil

	// Compiling is called for each package that is not in the build cache, with their number
	// so far and the number of packages that the job links. It may be nil.
	Compiling func(compiled, linked int)
}

// A Built describes the result of Build.
type Built struct {
	Path     string  `json:"pack"`
	Name     string  `json:"name"`
	Kind     string  `json:"kind"`               // KindPlugin or KindStatic
	Pinned   []Clash `json:"pinned,omitempty"`   // what Fix pinned
	Fallback string  `json:"fallback,omitempty"` // why the pack is static though a plugin was asked for
}

// Build makes a pack of the job in opts.Dir. It returns a *ClashError if the job and weir would link different versions
// of a module.
func Build(ctx context.Context, opts BuildOptions) (built *Built, err error) {
	if opts.Host == nil {
		if opts.Host, err = hostInfo(); err != nil {
			return nil, err
		}
	}
	if opts.Step == nil {
		opts.Step = func(string) {}
	}
	key, err := optionalKey(opts.Sign)
	if err != nil {
		return nil, err
	}
	opts.Step("looking at the job")
	tools, err := newToolchain(ctx, opts.Host)
	if err != nil {
		return nil, err
	}
	if !opts.Static {
		if err := tools.checkPluginSupport(ctx); err != nil {
			return nil, err
		}
	}
	job, err := findJob(ctx, tools, opts.Dir)
	if err != nil {
		return nil, err
	}
	built = &Built{Name: opts.Name, Path: opts.Out, Kind: KindPlugin}
	built.Name = cmp.Or(built.Name, job.Name)
	built.Path = cmp.Or(built.Path, built.Name+Suffix)
	if st, err := os.Stat(filepath.Dir(built.Path)); err != nil || !st.IsDir() {
		return nil, fmt.Errorf("pack: the folder of %s is not there: make it, or name another file with --output", built.Path)
	}
	tmp, err := os.MkdirTemp("", "weir-build-")
	if err != nil {
		return nil, fmt.Errorf("pack: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	b := &builder{opts: opts, tools: tools, job: job, tmp: tmp, built: built}
	file, deps, err := b.compile(ctx)
	if err != nil {
		return nil, err
	}
	opts.Step("loading it once in a scratch process")
	m, err := b.inspect(ctx, file)
	if err != nil {
		return nil, err
	}
	m.Version, m.Kind, m.Name, m.Package, m.Go, m.Modules = 1, built.Kind, built.Name, job.ImportPath, tools.version, modules(deps)
	m.Protocol = control.Speaks().Most
	if m.Code, err = codeSums(deps); err != nil {
		return nil, err
	}
	if m.Sum, err = sumOf(file); err != nil {
		return nil, err
	}
	if m.Host, err = sumOf(opts.Apart[0]); err != nil {
		return nil, err
	}
	return built, write(built.Path, m, file, key)
}

// outsideModule reports whether the go command found no module for a folder.
func outsideModule(err error) bool {
	return strings.Contains(err.Error(), "go.mod file not found") || strings.Contains(err.Error(), "outside main module")
}

// findJob returns the package in dir, which must export Build.
func findJob(ctx context.Context, tools *toolchain, dir string) (job goPackage, err error) {
	if st, err := os.Stat(dir); err != nil || !st.IsDir() {
		return job, fmt.Errorf("pack: %s is not a folder: name the folder of a job's package", dir)
	}
	out, err := tools.run(ctx, dir, "list", "-find", listFields, ".")
	if err != nil {
		if outsideModule(err) {
			return job, fmt.Errorf("pack: %s is not in a Go module: run go mod init there", dir)
		}
		return job, fmt.Errorf("pack: %s is not a Go package: %w", dir, err)
	}
	if err := decodeOne(out, &job); err != nil {
		return job, err
	}
	if job.Module == nil {
		return job, fmt.Errorf("pack: %s is not in a Go module: run go mod init there", dir)
	}
	if job.Name == "main" {
		return job, fmt.Errorf("pack: %s is package main: a job is an ordinary package that exports Build (a main that calls local.Main(job.Build) runs it on its own)", job.ImportPath)
	}
	return job, findBuild(job)
}

// A builder is one call of Build.
type builder struct {
	opts  BuildOptions
	tools *toolchain
	job   goPackage
	tmp   string
	built *Built
}

// compile builds the plugin or the executable, and returns its file and the packages that it links.
func (b *builder) compile(ctx context.Context) (file string, deps []goPackage, err error) {
	if b.opts.Static {
		b.built.Kind = KindStatic
		return b.buildStatic(ctx)
	}
	file, deps, err = b.buildPlugin(ctx)
	if err == nil || !b.opts.Fix || !errors.As(err, new(*ClashError)) && len(b.built.Pinned) == 0 || ctx.Err() != nil {
		return file, deps, err
	}
	// Fix did not help: a conflict cannot be pinned, or the pinned versions do not compile.
	b.built.Kind, b.built.Pinned = KindStatic, nil
	b.built.Fallback = strings.ReplaceAll(err.Error(), "\n", "; ")
	b.opts.Step("no plugin can be made, a static pack is: " + b.built.Fallback)
	return b.buildStatic(ctx)
}

func (b *builder) workspace(ctx context.Context, name string) (*workspace, error) {
	dir := filepath.Join(b.tmp, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return newWorkspace(ctx, b.tools, dir, b.job, b.opts)
}

// maxPins bounds the rounds of pinning. Excluding one version may select another conflicting one that some other module
// requires.
const maxPins = 32

// buildPlugin compiles the job as a plugin once it has no version conflicts. With Fix, it pins them in rounds.
func (b *builder) buildPlugin(ctx context.Context) (so string, deps []goPackage, err error) {
	w, err := b.workspace(ctx, "plugin")
	if err != nil {
		return "", nil, err
	}
	source := fmt.Sprintf(pluginMain, b.job.ImportPath)
	for range maxPins {
		var hash string
		if deps, hash, err = w.list(ctx, source); err != nil {
			return "", nil, fmt.Errorf("pack: what %s imports cannot be found: %w", b.job.ImportPath, err)
		}
		found := findClashes(deps, b.opts.Host, w.tree)
		if len(found) == 0 {
			so = filepath.Join(b.tmp, pluginName)
			b.opts.Step("compiling the plugin")
			return so, deps, b.link(ctx, w, deps, hash, source, "-buildmode=plugin", "-o", so)
		}
		if !b.opts.Fix {
			return "", nil, &ClashError{Clashes: found}
		}
		ok, err := w.pin(ctx, found)
		if err != nil {
			return "", nil, err
		}
		if !ok {
			return "", nil, &ClashError{Clashes: found}
		}
		for _, c := range found {
			if !slices.ContainsFunc(b.built.Pinned, func(p Clash) bool { return p.Module == c.Module }) && c.pin != "" {
				b.built.Pinned = append(b.built.Pinned, c)
			}
		}
	}
	return "", nil, &ClashError{Clashes: findClashes(deps, b.opts.Host, w.tree)}
}

// buildStatic compiles the job and a worker into one executable, whose modules need not match weir's.
func (b *builder) buildStatic(ctx context.Context) (exe string, deps []goPackage, err error) {
	w, err := b.workspace(ctx, "static")
	if err != nil {
		return "", nil, err
	}
	source := fmt.Sprintf(staticMain, b.job.ImportPath)
	deps, hash, err := w.list(ctx, source)
	if err != nil {
		return "", nil, fmt.Errorf("pack: what %s imports cannot be found: %w", b.job.ImportPath, err)
	}
	if !b.tools.hasCompiler(ctx) {
		b.tools.env = append(b.tools.env, "CGO_ENABLED=0")
	}
	exe = filepath.Join(b.tmp, executableName)
	b.opts.Step("compiling job and worker as one executable")
	tags := strings.TrimPrefix(b.tools.host["-tags"]+",weir_noplugin", ",") // see package goplugin
	return exe, deps, b.link(ctx, w, deps, hash, source, "-tags="+tags, "-o", exe)
}

// link runs go build. It leaves out debug information, which takes much of the link time. Stack traces and profiles do
// not need it.
func (b *builder) link(ctx context.Context, w *workspace, deps []goPackage, hash, source string, args ...string) error {
	if err := w.generate(hash, source); err != nil {
		return err
	}
	args = slices.Concat([]string{"build", "-v", "-ldflags=-w"}, b.tools.flags, args, []string{"."})
	if _, err := w.run(ctx, compileProgress(deps, b.opts.Compiling), args...); err != nil {
		return fmt.Errorf("pack: %s does not compile:\n%w", b.job.ImportPath, err)
	}
	return nil
}

const pluginMain = `// Code generated by weir build. DO NOT EDIT.

package main

import (
	job %q

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Job builds the job.
func Job(params map[string]string) (spi.Job, error) { return stream.Build(params, job.Build) }

func main() {}
`

const staticMain = `// Code generated by weir build. DO NOT EDIT.

package main

import (
	job %q

	"github.com/weirstream/weir/local"
)

func main() { local.Main(job.Build) }
`

// modules returns path@version of every module linked, sorted.
func modules(deps []goPackage) (out []string) {
	for _, p := range deps {
		if p.Module != nil {
			out = append(out, strings.TrimSuffix(p.Module.Path+"@"+p.Module.Version, "@"))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
