package pack

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/stream/spi"
)

// This file validates a job during "weir build". Before compiling, it checks that the package exports a function Build
// of the right shape. After compiling, it loads the result in a scratch process, which builds the job's graph and
// writes it to a file for the pack's manifest.
//
// The job's code never runs in the building process: it may panic or exit, and a plugin cannot be unloaded. The answer
// goes through a file, because the job may print anything to standard output.

func decodeOne(out []byte, v any) error {
	if err := json.Unmarshal(out, v); err != nil {
		return fmt.Errorf("pack: the go command answered nonsense: %w", err)
	}
	return nil
}

// findBuild returns an error if a job has no func Build(*stream.Graph) error. The compiler would notice that too, but
// its message would point at generated code. Doubtful cases are left to the compiler.
func findBuild(job goPackage) error {
	for _, name := range slices.Concat(job.GoFiles, job.CgoFiles) {
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(job.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil // the compiler reports syntax errors better
		}
		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if d.Recv == nil && d.Name.Name == "Build" {
					return checkBuild(job, d)
				}
			case *ast.GenDecl:
				for _, s := range d.Specs {
					if v, ok := s.(*ast.ValueSpec); ok && slices.ContainsFunc(v.Names, func(n *ast.Ident) bool { return n.Name == "Build" }) {
						return nil
					}
				}
			}
		}
	}
	return fmt.Errorf("pack: %s has no function Build: a job exports func Build(g *stream.Graph) error", job.ImportPath)
}

func checkBuild(job goPackage, d *ast.FuncDecl) error {
	graph := false
	p := d.Type.Params
	if p.NumFields() == 1 {
		if star, ok := p.List[0].Type.(*ast.StarExpr); ok {
			switch x := star.X.(type) {
			case *ast.SelectorExpr:
				graph = x.Sel.Name == "Graph"
			case *ast.Ident:
				graph = true // an alias or a dot import: for the compiler to judge
			}
		}
	}
	if graph && d.Type.TypeParams == nil && d.Type.Results.NumFields() == 1 {
		return nil
	}
	return fmt.Errorf("pack: Build of %s has the wrong shape: it must be func Build(g *stream.Graph) error", job.ImportPath)
}

// inspect loads what was built in a scratch process, which answers with a Manifest.
func (b *builder) inspect(ctx context.Context, file string) (*Manifest, error) {
	answer := filepath.Join(b.tmp, "answer.json")
	params, err := json.Marshal(b.opts.Params)
	if err != nil {
		return nil, err
	}
	argv := []string{file, InspectArg, answer, string(params)}
	if b.built.Kind == KindPlugin {
		argv = slices.Concat(b.opts.Apart, argv)
	}
	out, stderrText, err := capture(exec.CommandContext(ctx, argv[0], argv[1:]...))
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		if stderrText == "" {
			stderrText = strings.TrimSpace(string(out) + " " + err.Error())
		}
		return nil, b.explainLoadError(stderrText)
	}
	raw, err := os.ReadFile(answer)
	if err != nil {
		return nil, errors.New("pack: the job ended the scratch process: Build and init functions must not exit")
	}
	m := new(Manifest)
	return m, decodeOne(raw, m)
}

var otherPackage = regexp.MustCompile(`plugin was built with a different version of package (\S+)`)

// explainLoadError turns the standard error of a failed scratch process into an error with advice.
func (b *builder) explainLoadError(stderrText string) error {
	m := otherPackage.FindStringSubmatch(stderrText)
	if m != nil {
		pkg := strings.TrimRight(m[1], ":;,")
		if strings.HasPrefix(pkg, weirModule) {
			return fmt.Errorf("pack: the source tree that the job is built with has another %s than this weir: build weir again from it (make build), or name this weir's with --weir-source", pkg)
		}
		return fmt.Errorf("pack: job and weir link different builds of %s though the versions are equal: build weir again (%s), or the job with --static", pkg, rebuildCommand(b.opts.Host))
	}
	i := strings.Index(stderrText, "\ngoroutine ")
	if i >= 0 { // drop the stack trace of a panic in an init function
		stderrText = stderrText[:i]
	}
	stderrText = strings.TrimSpace(strings.TrimPrefix(stderrText, "weir: "))
	return fmt.Errorf("pack: the job compiles but does not load: %s", stderrText)
}

// InspectJob runs in the scratch process. It builds the job with params, a JSON object or "", and writes an Answer to
// the file out.
func InspectJob(build func(map[string]string) (spi.Job, error), out, params string) error {
	var p map[string]string
	if params != "" {
		if err := json.Unmarshal([]byte(params), &p); err != nil {
			return fmt.Errorf("parameters %s: %w", params, err)
		}
	}
	job, err := build(p)
	if err != nil {
		return errors.Join(err, writeRefusal(out, err, p))
	}
	g, err := Describe(job)
	if err != nil {
		return err
	}
	b, err := json.Marshal(&Manifest{Graph: g})
	if err != nil {
		return err
	}
	return os.WriteFile(out, b, 0o644)
}
