package archive

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/weirstream/weir/schedule/book"
)

// The folders of the store that have the history.
const (
	RunFolders = "schedules/history/" // one for each DAG
	LogFolders = "schedules/log/"     // one for each DAG, in which there is one for each run
)

// A Ref describes an archived run.
type Ref struct {
	DAG      string // as Folder returns it
	ID       string
	Instance int64
	Day      string
	Phase    book.Phase
	End      int64 // of its interval, in microseconds like the next two
	Began    int64
	Ended    int64
	Bytes    int64 // of its object and its logs

	// These are set if the run stores a book.Identity.
	RunIDHash string
	Logical   int64 // that of the zero time if the run has no logical date
}

// HashRunID shortens Airflow's id of a run, so that it fits into a key.
func HashRunID(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:12])
}

// LatestLogical returns the logical date of the run, or an upper bound if only its object has that.
func (r Ref) LatestLogical() int64 {
	if r.RunIDHash != "" {
		return r.Logical
	}
	return r.End
}

// Folder names the history of a DAG. A DAG that is removed and submitted again gets a new one.
func Folder(name string, d *book.DAG) string { return book.Unique(name, d.Instance) }

// NewestFirst orders runs as book.State.Of does.
func NewestFirst(a, b Ref) int {
	return cmp.Or(cmp.Compare(b.End, a.End), cmp.Compare(b.Began, a.Began), cmp.Compare(b.ID, a.ID))
}

// Name returns the name of the run's DAG.
func (r Ref) Name() string {
	name, _, _ := strings.Cut(r.DAG, "~")
	return name
}

// Logs returns the folder of the run's logs.
func (r Ref) Logs() string {
	return LogFolders + book.Unique(book.Key(r.Name(), r.ID), r.Instance) + "/"
}

func (r Ref) key() string {
	key := fmt.Sprintf("%s%s/%d,%d,%d,%d,%d,%s,%s,%s", RunFolders, r.DAG, r.End, r.Began, r.Ended, r.Instance, r.Bytes, r.Phase, r.Day, url.QueryEscape(r.ID))
	if r.RunIDHash != "" {
		key += fmt.Sprintf(",%d,%s", r.Logical, r.RunIDHash)
	}
	return key
}

func parseKey(key string) (r Ref, err error) {
	damaged := fmt.Errorf("run history: object %s was not written by this version of weir: remove it, or use the weir that wrote it", key)
	folder, name, _ := strings.Cut(strings.TrimPrefix(key, RunFolders), "/")
	fields := strings.Split(name, ",")
	if len(fields) == 10 {
		r.Logical, err = strconv.ParseInt(fields[8], 10, 64)
		r.RunIDHash, fields = fields[9], fields[:8]
	}
	if len(fields) != 8 || err != nil {
		return r, damaged
	}
	for i, to := range []*int64{&r.End, &r.Began, &r.Ended, &r.Instance, &r.Bytes} {
		if *to, err = strconv.ParseInt(fields[i], 10, 64); err != nil {
			return r, damaged
		}
	}
	r.DAG, r.Phase, r.Day = folder, book.Phase(fields[5]), fields[6]
	if r.ID, err = url.QueryUnescape(fields[7]); err != nil {
		return r, damaged
	}
	return r, nil
}
