package files

import (
	"errors"
	"fmt"
	"strings"
)

// An Account is how an SFTP server and the user in a path such as sftp://user@host:22/in/ know each other. What is
// empty is not used.
type Account struct {
	// Password is the user's, or that of his key where it has one. It should name a secret, as in secret:bank.
	// Option password.
	Password string
	// Key is the user's private key: the name of its file on the workers, or a secret that holds it. Option key.
	Key string
	// HostKey is the fingerprint of the server's key as ssh-keygen -l prints it, such as SHA256:mVPw…. Option
	// host_key.
	HostKey string
	// KnownHosts names the file with the keys of servers; by default those of ssh, ~/.ssh/known_hosts and
	// /etc/ssh/ssh_known_hosts. Option known_hosts.
	KnownHosts string
}

// SFTP sets the account for an SFTP server. It is an option of sources and of sinks.
func SFTP(a Account) func(d *declaration) { return func(d *declaration) { d.account("", a) } }

// WholeFrom tells a sink of whole files the SFTP server or object store that its source reads, by the path there, and the account.
// Options from, from_password, from_key, from_host_key and from_known_hosts.
func WholeFrom(path string, a Account) SinkOption {
	return func(d *declaration) {
		if _, _, _, _, err := ServerPath(path); err != nil {
			d.fault("files: WholeFrom: %w", err)
		} else if !strings.Contains(path, "://") {
			d.fault("files: WholeFrom wants the URL of a server or a store, such as sftp://user@host/folder")
		}
		d.options["from"] = path
		d.account("from_", a)
	}
}

func (d *declaration) account(prefix string, a Account) {
	for name, value := range map[string]string{"password": a.Password, "key": a.Key, "host_key": a.HostKey, "known_hosts": a.KnownHosts} {
		if value != "" {
			d.options[prefix+name] = value
		}
	}
}

// ServerPath takes an SFTP, FTP or FTPS path such as sftp://user@host:22/in apart. ok is false for those that lead elsewhere.
func ServerPath(path string) (user, host, at string, ok bool, err error) {
	scheme, place, ok := strings.Cut(path, "://")
	if !ok || scheme != "sftp" && scheme != "ftp" && scheme != "ftps" {
		return "", "", "", false, nil
	}
	host, at, _ = strings.Cut(place, "/")
	if i := strings.LastIndexByte(host, '@'); i >= 0 {
		user, host = host[:i], host[i+1:]
	}
	switch {
	case strings.Contains(user, ":"):
		err = errors.New("the path holds a password, which logs would show: leave it out there, and give it as the password")
	case user == "" || host == "" || at == "":
		err = fmt.Errorf("the path is %q: want one such as %s://user@host/folder", path, scheme)
	}
	return user, host, "/" + at, true, err
}

func (d *declaration) checkServer() {
	if err := CheckServer(d.options); err != nil {
		d.errs = append(d.errs, err)
	}
}

// CheckServer refuses the options of a declaration whose path and SFTP account do not belong together.
func CheckServer(options map[string]string) error {
	_, _, _, far, err := ServerPath(options["path"])
	set := func(name string) bool { return options[name] != "" }
	switch {
	case err != nil:
		return fmt.Errorf("files: %w", err)
	case (set("ca_file") || set("implicit_tls")) && !strings.HasPrefix(options["path"], "ftps://"):
		return errors.New("files: ca_file and implicit_tls are for paths such as ftps://user@host/folder")
	case far && strings.HasPrefix(options["path"], "ftp") && (!set("password") || set("key") || set("host_key") || set("known_hosts")):
		return errors.New("files: an FTP server wants a password, and no key, host_key or known_hosts")
	case far && !set("password") && !set("key"):
		return errors.New("files: an SFTP server wants a password or a key: give one of them")
	case !far && (set("password") || set("key") || set("host_key") || set("known_hosts")):
		return errors.New("files: password, key, host_key and known_hosts are for paths such as sftp://user@host/folder")
	}
	return nil
}
