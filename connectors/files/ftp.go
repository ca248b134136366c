package files

// An FTPAccount is the login for a path such as ftp://user@host/in or ftps://user@host/in.
type FTPAccount struct {
	// Password should name a secret, as in secret:bank. Option password.
	Password string
	// CAFile names a PEM file on the workers with the authorities to trust for FTPS. Option ca_file.
	CAFile string
	// ImplicitTLS starts TLS with the connection, on port 990 by default. Option implicit_tls.
	ImplicitTLS bool
}

// FTP sets the account for an FTP or FTPS server. It is an option of sources and of sinks.
func FTP(a FTPAccount) func(d *declaration) { return func(d *declaration) { d.ftpAccount("", a) } }

// WholeFromFTP is WholeFrom for an FTP or FTPS server.
func WholeFromFTP(path string, a FTPAccount) SinkOption {
	return func(d *declaration) {
		WholeFrom(path, Account{})(d)
		d.ftpAccount("from_", a)
	}
}

func (d *declaration) ftpAccount(prefix string, a FTPAccount) {
	d.account(prefix, Account{Password: a.Password})
	if a.CAFile != "" {
		d.options[prefix+"ca_file"] = a.CAFile
	}
	if a.ImplicitTLS {
		d.options[prefix+"implicit_tls"] = "true"
	}
}
