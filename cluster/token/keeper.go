package token

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
)

// This file creates and revokes access tokens, and authenticates requests. Changes go through the Raft log, so they
// need the leader. Authentication only reads the local copy of the replicated state (Book).
//
// Keeper.Who accepts four kinds of credentials:
//
//	the cluster secret   always has the role admin
//	weir_...             an access token, which is looked up by its hash
//	weir_task_...        the token of a running DAG task (pass.go)
//	weirsession_...      a browser session (session.go)
//
// Invariants:
//   - A token is returned once, when it is created. Only its hash is stored.
//   - Revocation and expiry are checked on every request.
//   - A cluster without a secret has no authentication: every caller is an admin.

// A Log appends entries to the Raft log while this node is the leader. *cluster.Log implements it.
type Log interface {
	Append(entry []byte) (any, error)
}

// A Keeper issues the tokens of a cluster, and authenticates callers.
type Keeper struct {
	Book   *Book
	Log    Log
	Secret string      // the cluster secret; "" turns authentication off
	Clock  clock.Clock // nil means the wall clock

	// Secrets returns the cluster secrets that are accepted now, in place of Secret. The first is the one to use. It is
	// nil if Secret never changes.
	Secrets func() []string

	// Runs reports whether the task that a Pass names is running. If it is nil, no task is.
	Runs func(task string) bool
}

// A Caller is the authenticated sender of a request.
type Caller struct {
	Name string
	Role Role
	// ID is never reused, unlike Name. It is empty for the cluster secret, and for tokens that are older than IDs.
	ID     string
	Groups []string // of a user of single sign-on; read only
}

// The names of callers who have no token of their own.
const (
	secretName    = "cluster secret" // has presented the cluster secret
	anonymousName = "anyone"         // any caller of a cluster without authentication
)

// tokenPrefix lets people and secret scanners recognize a token.
const tokenPrefix = "weir_"

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// secrets returns the cluster secrets that are accepted now. The result is never empty.
func (k *Keeper) secrets() []string {
	if k.Secrets != nil {
		all := k.Secrets()
		if len(all) > 0 {
			return all
		}
	}
	return []string{k.Secret}
}

func (k *Keeper) now() time.Time {
	if k.Clock == nil {
		return clock.Wall().Now()
	}
	return k.Clock.Now()
}

// Create creates a token and returns it. It cannot be retrieved later. A lifetime of 0 means that it never expires.
func (k *Keeper) Create(name string, role Role, lifetime time.Duration) (string, error) {
	secret, t, err := k.mint(name, role, lifetime)
	if err != nil {
		return "", err
	}
	t.ID = "token:" + rand.Text()
	if old, err := k.findByName(name); err == nil { // the Book refuses the entry unless that one has expired
		t.Expired = map[string]Role{old.ID: old.Role}
		maps.Copy(t.Expired, old.Expired)
	}
	return secret, k.append(entry{Issue: &t})
}

// mint validates the arguments, and returns a new random token and its record, which is not in the Book yet.
func (k *Keeper) mint(name string, role Role, lifetime time.Duration) (secret string, t Token, err error) {
	switch {
	case k.Secret == "":
		return "", t, errors.New("this cluster asks nobody for a token: start it with --secret-file, which weir ca makes")
	case !validName.MatchString(name):
		return "", t, fmt.Errorf("a token cannot be named %q: take up to 64 letters, digits, and . _ @ - behind the first", name)
	case new(Role).Set(string(role)) != nil:
		return "", t, fmt.Errorf("there is no role %q: want %s", role, role.Type())
	// Work that was submitted without authentication is stored under this name, and Rights would resolve it to this
	// token.
	case name == anonymousName && role.Allows(Submitter):
		return "", t, fmt.Errorf("the name %s stands for all users of a cluster without a secret: choose another --name", name)
	case lifetime < 0:
		return "", t, fmt.Errorf("a token for %v would never count", lifetime)
	}
	secret = tokenPrefix + rand.Text()
	now := k.now()
	t = Token{Name: name, Role: role, Hash: hash(secret), Created: now.UnixMicro()}
	if lifetime > 0 {
		t.Expires = now.Add(lifetime).UnixMicro()
	}
	return secret, t, nil
}

// ErrNoToken reports a name that no token has.
var ErrNoToken = errors.New("there is no token")

func (k *Keeper) findByName(name string) (Token, error) {
	t, ok := k.Book.findFirst(func(t *Token) bool { return t.Name == name })
	if !ok {
		return t, fmt.Errorf("%w named %q: weir token list has them", ErrNoToken, name)
	}
	return t, nil
}

// Revoke invalidates a token, or all sessions of a user of single sign-on.
func (k *Keeper) Revoke(name string) error {
	t, err := k.findByName(name)
	if err != nil {
		return err
	}
	return k.append(entry{Revoke: &revokeCommand{Name: name, Hash: t.Hash}})
}

// List returns all tokens sorted by name, including those that have expired.
func (k *Keeper) List() []Token { return k.Book.list() }

// IDs returns the current ID for each name.
func (k *Keeper) IDs() map[string]string {
	ids := map[string]string{}
	for _, t := range k.Book.list() {
		ids[t.Name] = t.ID
	}
	return ids
}

// append appends an entry to the log and waits until it is applied. It returns a refusal of the Book as an error.
func (k *Keeper) append(e entry) error {
	raw, err := json.Marshal(e)
	if err != nil {
		return err
	}
	answer, err := k.Log.Append(cluster.Entry(Machine, raw))
	if err != nil {
		return fmt.Errorf("it is not known whether this was done: ask again: %w", err)
	}
	if reason, ok := answer.(refusal); ok {
		return errors.New(string(reason))
	}
	return nil
}

// Who authenticates a credential and returns its owner. The error tells the user why it was rejected.
func (k *Keeper) Who(credential string) (Caller, error) {
	if k.Secret == "" {
		return Caller{Name: anonymousName, Role: Admin}, nil
	}
	if credential == "" {
		return Caller{}, errors.New("you are not logged in")
	}
	matches := func(s string) bool { return subtle.ConstantTimeCompare([]byte(credential), []byte(s)) == 1 }
	if slices.ContainsFunc(k.secrets(), matches) {
		return Caller{Name: secretName, Role: Admin}, nil
	}
	if strings.HasPrefix(credential, passPrefix) { // before tokenPrefix, with which it begins
		return k.authenticatePass(credential)
	}
	if strings.HasPrefix(credential, sessionPrefix) {
		return k.authenticateSession(credential)
	}
	if !strings.HasPrefix(credential, tokenPrefix) {
		return Caller{}, errors.New("the token or secret is not valid for this cluster")
	}
	return k.authenticateHash(hash(credential))
}

// authenticateHash returns the owner of the token with a hash. A token that a rotation has replaced is accepted until
// its overlap ends.
func (k *Keeper) authenticateHash(h string) (Caller, error) {
	t, ok := k.Book.findFirst(func(t *Token) bool { return t.hasHash(h) })
	switch {
	case !ok:
		return Caller{}, errors.New("this token was revoked, or is of another cluster")
	case h != t.Hash && k.now().UnixMicro() >= t.Replaced[h]:
		return Caller{}, fmt.Errorf("this token of %s was replaced by a rotation", t.Name)
	case t.expired(k.now().UnixMicro()):
		return Caller{}, errors.New(t.String())
	}
	return t.callerWith(t.ID), nil
}

// hash returns the SHA-256 of a token in hex. Unlike a password, a token has 128 random bits, so it needs neither a
// salt nor a slow hash.
func hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}
