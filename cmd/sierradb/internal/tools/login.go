package tools

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/access"
)

// These variables stand in for the flags of a login. They don't begin with SIERRADB_, because a server that is started
// from the same shell refuses unknown variables with that prefix.
const (
	userVariable         = "SIERRA_USER"
	passwordFileVariable = "SIERRA_PASSWORD_FILE"
	tlsVariable          = "SIERRA_TLS"
	authorityVariable    = "SIERRA_TLS_CA"
)

// login has the flags with which a tool gets into a server.
type login struct {
	user, passwordFile string
	password           string // only there to be refused with advice
	tls                bool
	authority          string
	variables          map[string]string // by the name of a flag, the variable that has given its value
}

func (l *login) flags(fs *pflag.FlagSet) {
	fs.StringVar(&l.user, "user", "", "`NAME` to log in with; a password alone is that of the user default ($"+
		userVariable+")")
	fs.StringVar(&l.passwordFile, "password-file", "", "`FILE` that holds the password ($"+passwordFileVariable+")")
	fs.StringVar(&l.password, "password", "", "")
	fs.Lookup("password").Hidden = true
	fs.BoolVar(&l.tls, "tls", false, "use TLS, and trust the system's certificate authorities ($"+tlsVariable+")")
	fs.StringVar(&l.authority, "tls-ca", "", "use TLS, and trust only the certificate authorities in this `FILE` ($"+
		authorityVariable+")")
}

// readVariables fills in what the command line does not give. Either flag for TLS overrides both variables for TLS,
// because each of them chooses the authorities.
func (l *login) readVariables(fs *pflag.FlagSet) error {
	l.variables = make(map[string]string)
	read := func(flag, variable string, value *string) {
		if text := os.Getenv(variable); text != "" && !fs.Changed(flag) {
			*value = text
			l.variables[flag] = variable
		}
	}
	read("user", userVariable, &l.user)
	if l.variables["user"] != "" {
		l.user = cmdline.WithoutQuotes(l.user)
	}
	read("password-file", passwordFileVariable, &l.passwordFile)
	if fs.Changed("tls") || fs.Changed("tls-ca") {
		return nil
	}
	read("tls-ca", authorityVariable, &l.authority)
	var err error
	if l.tls, err = strconv.ParseBool(cmp.Or(cmdline.WithoutQuotes(os.Getenv(tlsVariable)), "false")); err != nil {
		return fmt.Errorf("%s: expected true or false; the file of an authority belongs in %s",
			tlsVariable, authorityVariable)
	}
	return nil
}

// source returns how the user has given the value of a flag.
func (l *login) source(flag string) string { return cmp.Or(l.variables[flag], "--"+flag) }

// check returns what is wrong with the command line. It quotes nothing that may be a password.
func (l *login) check(address string) error {
	switch {
	case strings.Contains(address, "@") || strings.Contains(address, "password="):
		return errors.New("the address has credentials, which the list of processes shows to everybody: " +
			"use --user and --password-file")
	case l.password != "":
		return errors.New("--password: the list of processes shows it to everybody: use --password-file")
	case l.user != "" && !access.ValidName(l.user):
		return fmt.Errorf("%s: only the name of a user is expected; the password comes from --password-file",
			l.source("user"))
	case l.user != "" && l.passwordFile == "":
		return fmt.Errorf("%s needs --password-file or %s", l.source("user"), passwordFileVariable)
	}
	return nil
}

// apply reads the files into the options of a client.
func (l *login) apply(o *client.Options) error {
	o.User = l.user
	if l.passwordFile != "" {
		name, err := cmdline.MeantPath(l.passwordFile)
		if err == nil {
			o.Password, err = readPassword(name)
		}
		if err != nil {
			return fmt.Errorf("%s: %w%s", l.source("password-file"), err, datadir.AccessAdvice(name, err))
		}
	}
	if l.authority != "" {
		roots, err := readAuthorities(l.authority)
		if err != nil {
			return fmt.Errorf("%s: %w", l.source("tls-ca"), err)
		}
		o.TLS = &tls.Config{RootCAs: roots}
	} else if l.tls {
		// In the handshake, reading them would use up the time that the server has for its answer. An error shows there.
		roots, _ := x509.SystemCertPool()
		o.TLS = &tls.Config{RootCAs: roots}
	}
	return nil
}

func readAuthorities(typed string) (*x509.CertPool, error) {
	name, err := cmdline.MeantPath(typed)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("expected a certificate as PEM in %s", name)
	}
	return roots, nil
}

// withLoginAdvice adds to a refusal which flag may help.
func withLoginAdvice(err error) error {
	var advice string
	switch {
	case errors.Is(err, client.ErrNoAuth):
		return fmt.Errorf("%w the node has users: log in with --user and --password-file", client.ErrNoAuth)
	case errors.Is(err, client.ErrWrongPass):
		advice = "Check --user and --password-file, or " + userVariable + " and " + passwordFileVariable + "."
	case errors.Is(err, client.ErrNoPerm):
		advice = "Name a --user who has that right."
	case errors.Is(err, client.ErrDenied) && strings.Contains(err.Error(), "have to use TLS"):
		advice = "Use --tls, or --tls-ca for a private certificate authority."
	case errors.As(err, new(x509.HostnameError)):
		advice = "Use an --address that the certificate names."
	case errors.As(err, new(x509.UnknownAuthorityError)):
		advice = "Name the certificate authority that signed it with --tls-ca."
	case errors.As(err, new(tls.RecordHeaderError)):
		advice = "The node has no certificate: leave out --tls, --tls-ca and rediss://, and unset " +
			tlsVariable + " and " + authorityVariable + "."
	default:
		return err
	}
	return fmt.Errorf("%w\n%s", err, advice)
}
