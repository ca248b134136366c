package projects

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
)

// This file stores the source files of each apply (deployment) of a project in the checkpoint store, so that a user can
// get them back or apply them again. The files of one apply are one JSON object that is named by its SHA-256, and a
// read verifies that hash.
//
// Invariant: an object is deleted only if no retained record of the project refers to it and it is older than
// filesGrace.

// filesGrace is how long unreferenced files are kept. An apply stores its files just before its first record.
const filesGrace = time.Hour

func filesKey(project, hash string) string { return "project-files/" + project + "/" + hash }

func hashOf(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

// PutFiles stores the files of an apply and returns their hash. It also deletes files that no record refers to any
// more.
func (s *Store) PutFiles(ctx context.Context, project string, files api.ProjectFiles) (hash string, err error) {
	if !plainName.MatchString(project) {
		return "", api.Errorf(api.InvalidRequest, "%.80q cannot name a project", project)
	}
	size := 0
	for name, f := range files.Files {
		if !fs.ValidPath(name) {
			return "", api.Errorf(api.InvalidRequest, "%.200q is not a path inside the project's folder", name)
		}
		size += len(f.Content)
	}
	if size > api.MaxProjectFilesBytes {
		return "", api.Errorf(api.Refused, "the files have more than %d MiB", api.MaxProjectFilesBytes>>20)
	}
	text, err := json.Marshal(files)
	if err != nil {
		return "", err
	}
	if err := s.sweepFiles(ctx, project); err != nil {
		s.opts.Log.Warn("old files of a project stay until the next apply", "project", project, "err", err)
	}
	hash = hashOf(text)
	// Existing files are written again, which restarts their grace period.
	return hash, objstore.Backoff{}.Do(ctx, func() error {
		return objstore.PutBytes(ctx, s.opts.Objects, filesKey(project, hash), text)
	})
}

// sweepFiles deletes the unreferenced files of a project whose grace period is over.
func (s *Store) sweepFiles(ctx context.Context, project string) error {
	current, err := s.cached(ctx)
	if err != nil || current.byName[project] == nil || current.byName[project].Revision <= keptRevisions {
		return err // no record has been deleted yet
	}
	kept, err := s.History(ctx, project)
	if err != nil {
		return err
	}
	for info, err := range objstore.All(ctx, s.opts.Objects, filesKey(project, ""), "") {
		namesIt := func(r api.ProjectRevision) bool { return filesKey(project, r.Files) == info.Key }
		if err == nil && !slices.ContainsFunc(kept, namesIt) && s.opts.Clock.Now().Sub(info.ModTime) > filesGrace {
			err = s.opts.Objects.Delete(ctx, info.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Files returns what PutFiles has stored.
func (s *Store) Files(ctx context.Context, project, hash string) (files api.ProjectFiles, err error) {
	missing := api.Errorf(api.NotFound, "the cluster has no files %.80q of the project %.80q", hash, project)
	if !plainName.MatchString(project) || !plainName.MatchString(hash) {
		return files, missing
	}
	var text []byte
	err = objstore.Backoff{}.Do(ctx, func() (err error) {
		text, err = objstore.ReadAll(ctx, s.opts.Objects, filesKey(project, hash))
		return err
	})
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return files, missing
	case err != nil:
		return files, err
	case hashOf(text) != hash:
		return files, api.Errorf(api.Internal, "%s in the checkpoint store is damaged: apply those files from a checkout",
			filesKey(project, hash))
	}
	err = json.Unmarshal(text, &files)
	return files, err
}
