package sql

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func mentions(t *testing.T, s *Session, statement string, words ...string) {
	t.Helper()
	r := &record{}
	err := s.Run(t.Context(), statement, r)
	for _, word := range words {
		if got := strings.Join(r.lines, " "); err != nil || !strings.Contains(got, word) {
			t.Errorf("got %s and %v, want %s", got, err, word)
		}
	}
}

// It is not parallel. A process that another test starts inherits the open upload for a moment, and then that still
// counts as being written after it was closed here.
func TestCopyIntoReportsSkippedFiles(t *testing.T) {
	s := begin(t, Options{Lake: filepath.Join(t.TempDir(), "lake"), Threads: 1})
	w := &world{t: t, dir: filepath.Dir(s.lake.Root) + "/in"}
	load := "copy into t from '" + w.dir + "' fileformat = csv"
	landFiles(t, s, "in/a.csv", "1\n", "in/b.csv._COPYING_", "2", "in/_temporary/c.csv", "3\n", "in/_SUCCESS", "{}")
	play(t, s, "create table t (id int)")
	upload, err := os.Create(w.dir + "/d.csv")
	w.must(err)
	fmt.Fprint(upload, "4")
	mentions(t, s, load, "3 files skipped", "_COPYING_", "_temporary", "still being written")
	fmt.Fprint(upload, "5\n")
	w.must(upload.Close())
	w.must(os.Chtimes(w.file("a.csv", "6"), time.Time{}, time.Now().Add(time.Hour)))
	mentions(t, s, load, `"a.csv" is skipped, because it has changed`)
	play(t, s, "select id from t order by id => 1 45")
}

func TestUnusualKeysAreReported(t *testing.T) {
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<ListBucketResult><EncodingType>url</EncodingType>")
		for key, size := range map[string]int{"in//a.csv": 2, "in/./b.csv": 2, "in/c\n.csv": 2, "in/folder/": 0} {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", url.QueryEscape(key), size)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	}))
	defer store.Close()
	s, _ := bothDialects(t)
	at := "s3://shop/in/*?access_key=a&secret_key=b&region=test&endpoint=" + store.URL
	play(t, s, "create table t (id int)\nselect * from csv.´"+at+"´ !! plain key")
	mentions(t, s, "copy into t from '"+at+"' fileformat = csv", "3 files skipped", `"/a.csv"`, `"c\n.csv"`)
}

func TestCopyIntoWarnsOfAnAssumedDecimalPoint(t *testing.T) {
	s, _ := bothDialects(t)
	landFiles(t, s, "a/a.csv", "1;1.234\n", "b/b.csv", "2;1.234\n3;7.25\n")
	play(t, s, "create table t (id int, amount decimal(10,3))")
	for folder, warns := range map[string]bool{"/a": true, "/b": false} {
		r := &record{}
		from := filepath.Dir(s.lake.Root) + folder
		err := s.Run(t.Context(), "copy into t from '"+from+"' fileformat = csv format_options ('sep' = ';')", r)
		if err != nil || strings.Contains(strings.Join(r.lines, " "), "set the option decimal") != warns {
			t.Errorf("%s: got %q and %v", folder, r.lines, err)
		}
	}
}
