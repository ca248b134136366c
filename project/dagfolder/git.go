package dagfolder

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/secret"
)

// gitTimeout bounds one git command, so that a server that hangs does not stop a periodic sync for good.
const gitTimeout = 10 * time.Minute

var gitURL = regexp.MustCompile(`^([a-z+]+://|\w[\w.-]*@[\w.-]+:)`)

// IsGitURL reports whether a text is a URL, or has the form user@host:path.
func IsGitURL(text string) bool { return gitURL.MatchString(text) }

// A Repository is a git repository with a temporary checkout. The program git fetches it, with the user's credential
// helpers and SSH keys.
type Repository struct {
	URL string
	Ref string // a branch, a tag or a full commit id; the default branch

	dir string
}

// Name returns the URL without credentials.
func (r *Repository) Name() string {
	return strings.TrimSuffix(strings.TrimRight(secret.WithoutLogin(r.URL), "/"), ".git")
}

// Fetch checks out the newest commit of the ref. The folder is valid until the next Fetch or Close.
func (r *Repository) Fetch(ctx context.Context) (dir, commit string, err error) {
	if strings.ContainsAny(r.Ref, ":*^ ") || strings.HasPrefix(r.Ref, "-") || strings.HasPrefix(r.Ref, "+") {
		return "", "", fmt.Errorf("%q is not the name of a branch, a tag or a commit", r.Ref)
	}
	if _, err := url.Parse(r.URL); err != nil && strings.Contains(r.URL, "://") { // git would quote parts of a password
		return "", "", errors.New("the git URL is not valid: percent-encode the special characters of its password")
	}
	if r.dir == "" {
		if r.dir, err = os.MkdirTemp("", "weir-git-"); err != nil {
			return "", "", err
		}
	}
	dir = filepath.Join(r.dir, "tree")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", "", err
	}
	for _, args := range [][]string{
		{"init", "--quiet", "--separate-git-dir", filepath.Join(r.dir, "git")}, // where no link in the tree may lead
		{"fetch", "--quiet", "--depth=1", "--no-tags", "--", r.URL, cmp.Or(r.Ref, "HEAD")},
		{"reset", "--quiet", "--hard", "FETCH_HEAD", "--"},
		{"clean", "--quiet", "-fdx"},
		{"rev-parse", "--verify", "HEAD"},
	} {
		if commit, err = r.git(ctx, dir, args); err != nil {
			return "", "", err
		}
	}
	return dir, commit, nil
}

// Close removes the checkout.
func (r *Repository) Close() error { return os.RemoveAll(r.dir) }

// ofOtherRepository matches the variables that git gives its hooks, which would redirect the commands.
var ofOtherRepository = regexp.MustCompile(`^GIT_(DIR|WORK_TREE|INDEX_FILE|COMMON_DIR|OBJECT_DIRECTORY|ALTERNATE_OBJECT_DIRECTORIES|QUARANTINE_PATH)=`)

func (r *Repository) git(ctx context.Context, dir string, args []string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir, &stderr, 5*time.Second
	cmd.Env = append(slices.DeleteFunc(os.Environ(), ofOtherRepository.MatchString), "GIT_TERMINAL_PROMPT=0")
	out, err := cmd.Output()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("syncing from a repository needs the program git: install it")
	case err != nil && !errors.Is(err, exec.ErrWaitDelay): // a shared SSH connection may outlive git
		return "", fmt.Errorf("git %s of %s failed: %w: %s", args[0], r.Name(), cmp.Or(ctx.Err(), err), r.redact(strings.TrimSpace(stderr.String())))
	}
	return strings.TrimSpace(string(out)), nil
}

var login = regexp.MustCompile(`://[^/\s]*@`)

// redact removes the credentials of the URL from a message of git or its server.
func (r *Repository) redact(text string) string {
	text = login.ReplaceAllString(text, "://")
	u, err := url.Parse(r.URL)
	if err != nil {
		return text // user@host:path has none
	}
	password, _ := u.User.Password()
	hidden := []string{u.RawQuery, password}
	if strings.HasPrefix(u.Scheme, "http") {
		hidden = append(hidden, u.User.Username()) // which may be a token
	}
	for _, value := range hidden {
		if value != "" {
			text = strings.ReplaceAll(text, value, "***")
		}
	}
	return text
}
