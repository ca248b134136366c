package hdfs

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/user"
	"regexp"
	"strconv"
	"strings"

	"github.com/colinmarc/hdfs/v2"
	"github.com/colinmarc/hdfs/v2/hadoopconf"

	"github.com/weirstream/weir/internal/kerberos"
)

// An account is a cluster and a way to log in to it. Stores with equal accounts share a connection.
type account struct {
	host, confDir           string
	user, keytab, principal string
}

func accountOf(u *url.URL) (account, error) {
	a := account{
		host: u.Host, confDir: os.Getenv("HADOOP_CONF_DIR"), user: cmp.Or(u.User.Username(), os.Getenv("HADOOP_USER_NAME")),
		keytab: kerberos.DefaultKeytab(),
	}
	if _, has := u.User.Password(); has {
		return a, errors.New("HDFS takes no password: remove it, and use the option keytab for Kerberos")
	}
	query, err := url.ParseQuery(u.RawQuery)
	options := map[string]*string{"conf_dir": &a.confDir, "user": &a.user, "keytab": &a.keytab, "principal": &a.principal}
	for name, values := range query {
		if options[name] == nil {
			return a, fmt.Errorf("unknown option %s: want conf_dir, user, keytab or principal", name)
		}
		*options[name] = values[len(values)-1]
	}
	return a, err
}

// A config is what Hadoop's files say about an account.
type config struct {
	client      hdfs.ClientOptions
	umask       os.FileMode
	replication int // 0: the NameNode's default
}

const defaultPort = "8020"

func (a account) config() (c config, err error) {
	conf, err := a.readFiles()
	if err != nil {
		return c, fmt.Errorf("configuration of Hadoop: %w", err)
	}
	c.client = hdfs.ClientOptionsFromConf(conf)
	if a.host != "" {
		c.client.Addresses = conf.NamenodesForNameservice(a.host)
		if c.client.Addresses == nil {
			c.client.Addresses = []string{a.host}
		}
	} else if fs := cmp.Or(conf["fs.defaultFS"], conf["fs.default.name"]); !strings.HasPrefix(fs, "hdfs://") || c.client.Addresses == nil {
		return c, fmt.Errorf("the URL names no NameNode, and fs.defaultFS is %q: write hdfs://HOST:PORT/path, or set HADOOP_CONF_DIR", fs)
	}
	for i, address := range c.client.Addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			c.client.Addresses[i] = address + ":" + defaultPort
		}
	}
	if c.client.KerberosClient == nil && a.principal != "" {
		return c, errors.New("the URL has a principal, but hadoop.security.authentication is not kerberos: set HADOOP_CONF_DIR to the cluster's configuration")
	}
	umask, err := strconv.ParseUint(cmp.Or(conf["fs.permissions.umask-mode"], "022"), 8, 9)
	if err != nil {
		return c, fmt.Errorf("fs.permissions.umask-mode must be octal, such as 022: %w", err)
	}
	c.umask = os.FileMode(umask)
	if c.replication, err = strconv.Atoi(cmp.Or(conf["dfs.replication"], "0")); err != nil {
		return c, fmt.Errorf("dfs.replication must be a number: %w", err)
	}
	return c, nil
}

var variable = regexp.MustCompile(`\$\{[^${}]+\}`)

// readFiles reads core-site.xml and hdfs-site.xml, and expands ${property} and ${env.NAME} as Hadoop does.
func (a account) readFiles() (conf hadoopconf.HadoopConf, err error) {
	if a.confDir == "" {
		conf, err = hadoopconf.LoadFromEnvironment()
	} else if conf, err = hadoopconf.Load(a.confDir); conf == nil && err == nil {
		err = fmt.Errorf("%s has neither core-site.xml nor hdfs-site.xml", a.confDir)
	}
	expanded := hadoopconf.HadoopConf{}
	for name, value := range conf {
		for range 5 {
			value = variable.ReplaceAllStringFunc(value, func(reference string) string {
				name := reference[2 : len(reference)-1]
				if name, inEnvironment := strings.CutPrefix(name, "env."); inEnvironment {
					return cmp.Or(os.Getenv(name), reference)
				}
				return cmp.Or(conf[name], reference)
			})
		}
		expanded[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return expanded, err
}

// login adds the user or the Kerberos client to o.
func (a account) login(o *hdfs.ClientOptions) (err error) {
	o.User = a.user
	if o.KerberosClient != nil {
		if o.KerberosClient, err = kerberos.Login(a.keytab, a.principal); err != nil {
			return fmt.Errorf("login with Kerberos: %w", err)
		}
	} else if o.User == "" {
		current, err := user.Current()
		if err != nil {
			return fmt.Errorf("%w: set HADOOP_USER_NAME", err)
		}
		o.User = current.Username
	}
	return nil
}
