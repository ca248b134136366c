package lifecycle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/weirstream/weir/deltalake"
)

const (
	locationVersion = 1
	identityFile    = "_weir/stream.json"

	// Spark reads its query's id from this file. It fails on this one, where it would otherwise start from scratch.
	sparkMetadata = "metadata"
	sparkGuard    = `{"id":"a checkpoint of Weir, not of Spark"}`

	// These are in the folder of one identity.
	runsFolder     = "runs/"
	runFile        = runsFolder + "%020d"
	returnedFolder = "returned/"
	returnedFile   = returnedFolder + "%020d-%d"
	startedFile    = "started"
	outputFile     = "output.json"
	stagingFolder  = "batches"

	startOver = "delete the checkpoint location to start from scratch"
)

// ErrFenced reports that a query no longer owns its location. It must not write there again.
var ErrFenced = errors.New("another script has taken over the checkpoint location, or the location was deleted")

type identity struct {
	Version  int    `json:"version"`
	ID       string `json:"id"`
	Pipeline string `json:"pipeline"`
	Path     string `json:"location"`
	User     string `json:"user,omitempty"`
}

// A Location is the checkpointLocation of one run of a query.
type Location struct {
	identity
	RunID   string
	Started bool // the pipeline has had a checkpoint

	root, own deltalake.Store // own is the folder of the identity
	isNew     bool
	claimed   string // the file of this run
}

var unfitForName = regexp.MustCompile(`[^a-z0-9]+`)

// OpenLocation reads the location at a path, and writes nothing. name begins that of a new pipeline.
// user is empty if the caller may use anybody's.
func OpenLocation(ctx context.Context, store deltalake.Store, at, name, user string) (*Location, error) {
	if err := refuseSparkCheckpoint(ctx, store, at); err != nil {
		return nil, err
	}
	l := &Location{root: store, RunID: uuid.NewString()}
	switch err := getJSON(ctx, store, identityFile, &l.identity); {
	case errors.Is(err, deltalake.ErrNotFound):
		id, name := uuid.NewString(), unfitForName.ReplaceAllString(strings.ToLower(name), "-")
		pipeline := strings.TrimLeft(fmt.Sprintf("%.40s-%.8s", name, id), "-")
		l.identity, l.isNew = identity{locationVersion, id, pipeline, at, user}, true
	case err != nil:
		return nil, fmt.Errorf("the checkpoint location %s cannot be read: %w", at, err)
	case l.Version != locationVersion || uuid.Validate(l.ID) != nil:
		return nil, fmt.Errorf("the checkpoint location %s is damaged, or a newer weir wrote it: upgrade this one", at)
	case l.Path != at: // two copies would take rows from each other
		return nil, fmt.Errorf("%s was moved or copied from %s: use that path, or %s", at, l.Path, startOver)
	case user != "" && user != l.User:
		return nil, fmt.Errorf("the checkpoint location %s belongs to another user: choose another one", at)
	}
	l.own = deltalake.Sub(store, path.Dir(l.Staging()))
	_, err := l.own.Stat(ctx, startedFile)
	l.Started = err == nil
	return l, unlessMissing(err)
}

// Staging returns the path of the table of batches within the location.
func (l *Location) Staging() string { return path.Join(path.Dir(identityFile), l.ID, stagingFolder) }

// Anchor returns a folder within the location that has files from the first claim until the location is deleted.
func (l *Location) Anchor() string { return path.Join(path.Dir(l.Staging()), runsFolder) }

// touch guards the location against Spark. Its time keeps a temporary one from expiring.
func (l *Location) touch(ctx context.Context) error {
	return l.root.Put(ctx, sparkMetadata, []byte(sparkGuard))
}

// claim makes this run the owner. When it returns, Check fails for all earlier ones.
func (l *Location) claim(ctx context.Context) (err error) {
	defer func() {
		if errors.Is(err, deltalake.ErrExists) { // another script starts at the same time
			err = ErrFenced
		}
	}()
	if err := l.touch(ctx); err != nil {
		return err
	}
	if l.isNew {
		if err := l.root.PutIfAbsent(ctx, identityFile, encode(l.identity)); err != nil {
			return err
		}
	}
	var last int64
	if err := scanLast(ctx, l.own, runsFolder, runFile, &last); err != nil {
		return err
	}
	l.claimed = fmt.Sprintf(runFile, last+1)
	if err := l.own.PutIfAbsent(ctx, l.claimed, []byte(l.RunID)); err != nil {
		return err
	}
	runs, err := list(ctx, l.own, runsFolder)
	if err != nil {
		return err
	}
	if len(runs) == 0 || runs[len(runs)-1] != l.claimed {
		return ErrFenced
	}
	return deltalake.DeleteAll(ctx, l.own, runs[:len(runs)-1])
}

// Check returns ErrFenced unless this run owns the location. It is safe for concurrent use.
func (l *Location) Check(ctx context.Context) error {
	owner, err := l.own.Get(ctx, l.claimed)
	if unlessMissing(err) == nil && string(owner) != l.RunID {
		return ErrFenced
	}
	return err
}

func (l *Location) markStarted(ctx context.Context) error {
	if l.Started {
		return nil
	}
	l.Started = true
	return l.own.Put(ctx, startedFile, nil)
}

// A cursor has the id of the next batch, and the first version of the staging table that it can be.
type cursor struct{ batch, version int64 }

func (c cursor) file() string { return fmt.Sprintf(returnedFile, c.batch, c.version) }

// cursor must be called after claim.
func (l *Location) cursor(ctx context.Context) (c cursor, err error) {
	err = scanLast(ctx, l.own, returnedFolder, returnedFile, &c.batch, &c.version)
	return c, err
}

// advance records that a batch has returned. It checks the owner afterwards, so if it succeeds, every later owner
// starts behind that batch.
func (l *Location) advance(ctx context.Context, from, to cursor) error {
	if err := l.own.Put(ctx, to.file(), nil); err != nil {
		return err
	}
	if err := l.Check(ctx); err != nil {
		return err
	}
	return l.own.Delete(ctx, from.file())
}

// An Output describes the batches of a query. It is zero if the job itself writes the sink.
type Output struct {
	Mode    string   `json:"mode,omitempty"`
	Columns []string `json:"columns,omitempty"` // each with its name and type
}

// checkOutput refuses a change after which waiting batches would be lost, or mean something else.
func (l *Location) checkOutput(ctx context.Context, now Output) error {
	var was Output
	if err := getJSON(ctx, l.own, outputFile, &was); err != nil {
		return unlessMissing(err)
	}
	if was.Mode != now.Mode {
		return errors.New("the stream had another output mode or kind of sink: change that back, or " + startOver)
	}
	if now.Mode != "complete" && len(now.Columns) > len(was.Columns) {
		now.Columns = now.Columns[:len(was.Columns)]
	}
	if !slices.Equal(was.Columns, now.Columns) {
		return fmt.Errorf("the batches of the stream have the columns (%s): keep those, and change them in the "+
			"function of foreachBatch, or %s", strings.Join(was.Columns, ", "), startOver)
	}
	return nil
}

func unlessMissing(err error) error {
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil
	}
	return err
}

func encode(plain any) []byte {
	text, _ := json.Marshal(plain) // strings and finite numbers cannot fail
	return text
}

func getJSON(ctx context.Context, store deltalake.Store, file string, to any) error {
	text, err := store.Get(ctx, file)
	if err == nil && json.Unmarshal(text, to) != nil {
		return fmt.Errorf("its file %s is damaged: restore that, or %s", file, startOver)
	}
	return err
}

// list returns the files of a folder in order, without hidden ones.
func list(ctx context.Context, store deltalake.Store, folder string) (files []string, _ error) {
	for info, err := range store.List(ctx, folder, "") {
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(path.Base(info.Path), ".") {
			files = append(files, info.Path)
		}
	}
	return files, nil
}

// scanLast reads the numbers in the name of a folder's last file, if it has one.
func scanLast(ctx context.Context, store deltalake.Store, folder, format string, numbers ...any) error {
	files, err := list(ctx, store, folder)
	if len(files) == 0 {
		return err
	}
	if _, err := fmt.Sscanf(files[len(files)-1], format, numbers...); err != nil {
		return fmt.Errorf("the checkpoint location has a foreign file %s: delete it", files[len(files)-1])
	}
	return nil
}
