package applies

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/project/apply"
)

// This file stores the plan, the packs and the journal of an apply. The signature of a plan covers the checksums of its
// packs, so whoever can write to the checkpoint store cannot make the leader act for somebody else.

const (
	formatVersion = 1
	planName      = "plan.json"
	journalName   = "journal.json"
	// keptFor is how long objects stay that no running apply needs. Another cluster may be about to use them.
	keptFor = time.Hour
)

// A plan is what the leader has accepted. Its request has the checksums of the packs in place of the uploads.
type plan struct {
	Cluster string           `json:"cluster"`
	From    string           `json:"from"` // the address of the command, for the audit log
	Request api.ApplyRequest `json:"request"`
}

type storedPlan struct {
	Version    int             `json:"version"`
	Plan       json.RawMessage `json:"plan"`
	Delegation string          `json:"delegation,omitempty"`
}

func (p *storedPlan) digest() string { return fmt.Sprintf("%x", sha256.Sum256(p.Plan)) }

type storedJournal struct {
	Version int `json:"version"`
	apply.Journal
}

// A folder has the objects of one apply.
type folder struct {
	objects     objstore.Store
	project, id string
}

func (f folder) key(name string) string {
	return "project-applies/" + f.project + "/" + f.id + "/" + name
}

func (f folder) write(ctx context.Context, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return objstore.Backoff{}.Rewrite(ctx, func() error { return objstore.PutBytes(ctx, f.objects, f.key(name), text) })
}

// read decodes an object into v, of which version is a field.
func (f folder) read(ctx context.Context, name string, v any, version *int) error {
	var text []byte
	err := objstore.Backoff{}.Do(ctx, func() (err error) {
		text, err = objstore.ReadAll(ctx, f.objects, f.key(name))
		return err
	})
	if err == nil && (json.Unmarshal(text, v) != nil || *version != formatVersion) {
		return api.Errorf(api.Internal, "%s in the checkpoint store is damaged or of a newer weir", f.key(name))
	}
	return err
}

// writePacks copies uploads to the store, and returns their checksums.
func (f folder) writePacks(ctx context.Context, uploads []string) ([]string, error) {
	sums := make([]string, len(uploads))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(apply.RequestsAtOnce)
	for i, path := range uploads {
		if path == "" { // its step has an error
			continue
		}
		g.Go(func() error {
			return objstore.Backoff{}.Rewrite(ctx, func() error {
				file, err := os.Open(path)
				if err != nil {
					return api.Errorf(api.Unavailable, "this leader does not have the upload %s: send it again", path)
				}
				defer file.Close()
				sum := sha256.New()
				err = f.objects.Put(ctx, f.key("packs/"+strconv.Itoa(i)), io.TeeReader(file, sum), -1)
				sums[i] = fmt.Sprintf("%x", sum.Sum(nil))
				return err
			})
		})
	}
	return sums, g.Wait()
}

// upload gives a client a stored pack for one request.
func (f folder) upload(ctx context.Context, client *api.Client, sums []string, pack string) (string, error) {
	i, err := strconv.Atoi(pack)
	if err != nil || i < 0 || i >= len(sums) {
		return "", fmt.Errorf("the apply has no pack %.40q", pack)
	}
	body, _, err := f.objects.Get(ctx, f.key("packs/"+pack))
	if err != nil {
		return "", api.Wrap(api.Unavailable, err)
	}
	defer body.Close()
	sum := sha256.New()
	up, err := client.UploadPack(ctx, io.TeeReader(body, sum))
	if err == nil && fmt.Sprintf("%x", sum.Sum(nil)) != sums[i] {
		return "", fmt.Errorf("%s in the checkpoint store is damaged: run the command again", f.key("packs/"+pack))
	}
	return up.Pack, err
}

// sweep deletes the plan and the packs of an apply that has ended, and what earlier ones of its project have left. The
// journal stays for a watcher that has lost the leader.
func (f folder) sweep(ctx context.Context) error {
	for info, err := range objstore.All(ctx, f.objects, "project-applies/"+f.project+"/", "") {
		own := strings.HasPrefix(info.Key, f.key(""))
		old := clock.Wall().Now().Sub(info.ModTime) > keptFor
		if err == nil && (own && info.Key != f.key(journalName) || !own && old) {
			err = f.objects.Delete(ctx, info.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
