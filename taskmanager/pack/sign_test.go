package pack

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A pack runs if a key that is trusted signed it as it is; else the refusal says what to do.
func TestSigned(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	if err := os.WriteFile(at("job"), []byte("code"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Wrap(at("unsigned.wj"), "shop", at("job")); err != nil {
		t.Fatal(err)
	}
	m, err := Open(at("unsigned.wj"))
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{}
	for _, file := range []string{"ours", "theirs"} {
		if names[file], err = NewKey(at(file)); err != nil {
			t.Fatal(err)
		}
		key, err := readKey(at(file))
		if err != nil {
			t.Fatal(err)
		}
		if err := write(at(file+".wj"), m, at("job"), key); err != nil {
			t.Fatal(err)
		}
	}
	changed(t, at("ours.wj"), at("changed.wj"))
	for file, want := range map[string]string{
		"ours.wj": "",
		"unsigned.wj": "job shop is not signed, and this cluster runs signed packs only: in a project use " +
			"weir apply --sign KEY, and otherwise build it with weir build --sign KEY and run that pack; " +
			"the job managers' --signers must name the key",
		"theirs.wj":  "job shop is signed by " + names["theirs"] + ", which this cluster does not trust",
		"changed.wj": "was changed after " + names["ours"] + " signed it",
	} {
		err := CheckSigned(at(file), "shop", []string{names["ours"]})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", file, err, want)
		}
		if err := CheckSigned(at(file), "shop", nil); err != nil {
			t.Errorf("%s: where nobody asks for keys: %v", file, err)
		}
	}
	if _, err := NewKey(at("ours")); err == nil || !strings.Contains(err.Error(), "is there already") {
		t.Errorf("a key was written over another: %v", err)
	}
	if _, err := readKey(at("job")); err == nil || !strings.Contains(err.Error(), "weir key new makes one") {
		t.Errorf("%v", err)
	}
	for _, name := range []string{"", "ours", names["ours"][1:], names["ours"] + "A"} {
		if CheckKeyName(name) == nil {
			t.Errorf("%q is taken for a key", name)
		}
	}
}

// changed copies a pack whose manifest says something else then.
func changed(t *testing.T, from, to string) {
	t.Helper()
	r, err := zip.OpenReader(from)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, f := range r.File {
		in, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		w, err := z.Create(f.Name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(bytes.Replace(b, []byte(`"static"`), []byte(`"plugin"`), 1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, out.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
