package bundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

// folder writes files. A text that begins with -> makes a link.
func folder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		at := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(at), 0o755))
		if target, isLink := strings.CutPrefix(text, "->"); isLink {
			must(t, os.Symlink(target, at))
		} else {
			must(t, os.WriteFile(at, []byte(text), 0o644))
		}
	}
	return dir
}

func listed(t *testing.T, dir string, o Options) (names []string) {
	t.Helper()
	l, err := List(dir, o)
	must(t, err)
	for _, f := range l.Files {
		names = append(names, f.Name)
	}
	return names
}

func packed(t *testing.T, dir string) *Bundle {
	t.Helper()
	l, err := List(dir, Options{})
	must(t, err)
	b, err := l.Pack()
	must(t, err)
	return b
}

func TestHashAndRoundTrip(t *testing.T) {
	files := map[string]string{"a.py": "a", "a/model.bin": "\x00\xff\r\n", "run.sh": "true", "ü $x/" + strings.Repeat("n", 200): ""}
	first, dir := packed(t, folder(t, files)), folder(t, files)
	must(t, errors.Join(os.Chtimes(filepath.Join(dir, "a.py"), time.Time{}, time.Unix(1, 0)), os.Chmod(filepath.Join(dir, "a.py"), 0o600)))
	if packed(t, dir).Hash != first.Hash {
		t.Error("the place, time or permissions of a file change the hash")
	}
	must(t, os.Chmod(filepath.Join(dir, "run.sh"), 0o700))
	b, out := packed(t, dir), t.TempDir()
	wantError(t, Verify(bytes.NewReader(b.Archive), first.Hash), "does not match")
	wantError(t, Verify(bytes.NewReader(b.Archive[:len(b.Archive)-4]), b.Hash), "unexpected EOF")

	defer syscall.Umask(syscall.Umask(0o077))
	must(t, Unpack(bytes.NewReader(b.Archive), b.Hash, out))
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(out, name)); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for name, want := range map[string]os.FileMode{".": 0o755, "a": 0o755, "a.py": 0o444, "run.sh": 0o555} {
		if info, err := os.Stat(filepath.Join(out, name)); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v, want %v", name, info, err, want)
		}
	}
}

func TestWhatIsShipped(t *testing.T) {
	files := map[string]string{
		".git/HEAD": "", ".gitignore": "*.log\nbuilt.json\nnamed.py\n", "outside.txt": "",
		"dags/.weirignore": "/big/\n!built.json\n!.config\n", "dags/release.key": "-----BEGIN PRIVATE KEY-----\n",
		"dags/link.py": "->a.py", "dags/linked": "->lib", "dags/lib/loop": "->..", "dags/out": "->../outside.txt",
		"dags/broken": "->nowhere", "dags/password": "->vault/db",
	}
	for name := range strings.FieldsSeq(`a.py named.py lib/b.py x.log built.json big/x .env .config __pycache__/a.pyc env/pyvenv.cfg
		weir-data/x data/raft/log.db secrets/db pkg/secrets/__init__.py vault/db tls/ca.pem tls/secret`) {
		files["dags/"+name] = ""
	}
	top := folder(t, files)
	dir := filepath.Join(top, "dags")
	must(t, syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600))
	got := listed(t, dir, Options{Keep: []string{"named.py"}, Private: []string{"", filepath.Join(dir, "vault")}})
	if want := ".config a.py built.json lib/b.py link.py linked/b.py named.py pkg/secrets/__init__.py tls/ca.pem"; strings.Join(got, " ") != want {
		t.Errorf("got %v\nwant %s", got, want)
	}
	if got := listed(t, dir, Options{Checkout: top}); !slices.Contains(got, "out") || !slices.Contains(got, "x.log") {
		t.Errorf("a checkout has only %v", got)
	}
}

func TestSizeLimit(t *testing.T) {
	dir := folder(t, map[string]string{"huge": ""})
	must(t, os.Truncate(filepath.Join(dir, "huge"), MaxBytes+1))
	_, err := List(dir, Options{})
	wantError(t, err, "more than 128 MiB, a limit that was reached at huge")
}

// Random ignore files leave out the same files as they do in git.
func TestIgnoreAgreesWithGit(t *testing.T) {
	git, files := testenv.Program(t, "git"), map[string]string{}
	for _, dir := range []string{"", "a/", "a/a/", "a/b/", "b/", "b/a/b/"} {
		for _, name := range []string{"x.py", "y.sql", "{c}", "#d"} {
			files[dir+name] = ""
		}
	}
	dir := folder(t, files)
	must(t, exec.CommandContext(t.Context(), git, "init", "--quiet", dir).Run())
	for seed := range testenv.Seeds(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(of ...string) string { return of[random.IntN(len(of))] }
		var texts [2]string
		for i, name := range []string{".gitignore", "a/.gitignore"} {
			for range 3 {
				texts[i] += pick("", "", "!") + pick("", "", "/", "a/", "**/", "*/", "b/**/") +
					pick("a", "b", "*.py", "?.sql", "[!x].*", "{c}", `\#d`, "#d", "*", "**") + pick("", "", "/", " ") + "\n"
			}
			must(t, os.WriteFile(filepath.Join(dir, name), []byte(texts[i]), 0o644))
		}
		out, err := exec.CommandContext(t.Context(), git, "-C", dir, "ls-files", "--others", "--exclude-per-directory=.gitignore", "--exclude=.gitignore").Output()
		must(t, err)
		if got, want := listed(t, dir, Options{}), strings.Fields(string(out)); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %q\ngot %v\ngit %v", seed, texts, got, want)
		}
	}
}

func TestInvalidArchives(t *testing.T) {
	for want, headers := range map[string][]tar.Header{
		`"../x" is not`: {{Name: "../x"}},
		`"link" is not`: {{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "x"}},
		"repeated":      {{Name: "x"}, {Name: "x"}},
		"both a file":   {{Name: "x"}, {Name: "x/y"}},
		"more than":     {{Name: "x", Size: MaxBytes + 1}},
	} {
		var plain, archive bytes.Buffer
		w, z := tar.NewWriter(&plain), gzip.NewWriter(&archive)
		for _, h := range headers {
			must(t, w.WriteHeader(&h))
		}
		_, err := z.Write(plain.Bytes())
		must(t, errors.Join(err, z.Close()))
		wantError(t, Unpack(&archive, fmt.Sprintf("%x", sha256.Sum256(plain.Bytes())), filepath.Join(t.TempDir(), "out")), want)
	}
}

func TestCache(t *testing.T) {
	dir, store := folder(t, map[string]string{folderPrefix + "leftover/x": ""}), objstore.NewMem(time.Now)
	cache, held := NewCache(dir, store), packed(t, folder(t, map[string]string{"held": ""}))
	_, _, err := cache.Open(t.Context(), "x")
	wantError(t, err, "not the hash")
	_, _, err = cache.Open(t.Context(), held.Hash)
	wantError(t, err, "submit the DAG again")
	must(t, objstore.PutBytes(t.Context(), store, Prefix+held.Hash, packed(t, t.TempDir()).Archive))
	_, _, err = cache.Open(t.Context(), held.Hash)
	wantError(t, err, "does not match")

	must(t, objstore.PutBytes(t.Context(), store, Prefix+held.Hash, held.Archive))
	var wg sync.WaitGroup
	folders, errs := make([]string, 8), make([]error, 8)
	for i := range folders {
		wg.Go(func() { folders[i], _, errs[i] = cache.Open(t.Context(), held.Hash) })
	}
	wg.Wait()
	must(t, errors.Join(errs...))
	for i := range 2 * keptUnused {
		b := packed(t, folder(t, map[string]string{"n": fmt.Sprint(i)}))
		must(t, objstore.PutBytes(t.Context(), store, Prefix+b.Hash, b.Archive))
		_, release, err := cache.Open(t.Context(), b.Hash)
		must(t, err)
		release()
	}
	left, err := os.ReadDir(dir)
	must(t, err)
	if len(left) != keptUnused+1 || len(slices.Compact(folders)) != 1 || !exists(folders[0], "held") {
		t.Errorf("the cache has %v, and the bundle in use is in %v", left, folders)
	}
}
