package waf

import (
	"errors"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/reload"
)

// Rules is the rule set for some options. It is compiled again when the operator's files change.
type Rules struct {
	options options
	log     *slog.Logger
	engine  slot // for requests
	// responses is the engine for responses. It has no rules for requests, so that those run only once.
	responses slot
	warnings  atomic.Pointer[[]string]
	reload.State
}

// Load gives the step its rules, which it shares with all steps that have the same. It fails if a file cannot be read
// and has no last good version. It leaves a step that has rules alone, since event loops may be reading it.
func (s *Step) Load(k *reload.Reloader, log *slog.Logger) error {
	if s.rules != nil {
		return nil
	}
	o := optionsOf(s.WAF)
	rules, err := reload.Share(k, &Rules{options: o, log: log}, func(r *Rules) bool { return reflect.DeepEqual(r.options, o) })
	if err == nil {
		s.rules, s.firewall = rules, Shared()
	}
	return err
}

// Validate checks the step's rules and exclusions. It does not read files, since each node has its own. So [Rules.Make]
// checks the settings that may name a rule of a file. The error has a [*policy.FieldError] for each mistake.
func (s *Step) Validate() error {
	o := optionsOf(s.WAF)
	own := statements(o.Rules)
	if len(o.RulesFiles) > 0 {
		o.Exclude = nil
		own = slices.DeleteFunc(own, ruleSet().with(own).lacks)
	}
	return (&Rules{options: o}).build(own)
}

// Files implements [reload.Part].
func (r *Rules) Files() []string { return r.options.RulesFiles }

// Warnings implements [reload.Part].
func (r *Rules) Warnings() []string {
	if all := r.warnings.Load(); all != nil {
		return slices.Clone(*all)
	}
	return nil
}

// maxFile limits a file of rules.
const maxFile = 4 << 20

// Make implements [reload.Part]. It returns the number of the operator's own directives.
func (r *Rules) Make(read reload.Read) (int, error) {
	own := statements(r.options.Rules)
	for _, path := range r.options.RulesFiles {
		err := read(path, func(from io.Reader) error {
			text, err := reload.ReadAll(from, maxFile)
			if err != nil {
				return err
			}
			more := statements(string(text))
			for i := range more {
				more[i].file = path
			}
			if err := check(more); err != nil {
				return err
			}
			own = append(own, more...)
			return nil
		})
		if err != nil {
			return 0, &policy.FieldError{Field: "rules_files", Reason: err.Error()}
		}
	}
	if err := r.build(own); err != nil {
		return 0, err
	}
	r.warnings.Store(new(warningsAbout(own)))
	return len(own), nil
}

// build checks the operator's statements and the exclusions, and compiles the engines.
func (r *Rules) build(own []statement) error {
	if err := check(own); err != nil {
		return &policy.FieldError{Field: "rules", Reason: err.Error()}
	}
	if errs := r.options.exclusionErrors(own); len(errs) > 0 {
		return errs.Err()
	}
	e, err := Shared().engine(r.options.text(own, false), r.options.alone(own))
	if err != nil {
		return &policy.FieldError{Field: "rules", Reason: r.options.blame(own, err).Error()}
	}
	if r.options.Responses != nil {
		responses, err := Shared().engine(r.options.text(own, true), nil)
		if err != nil {
			return &policy.FieldError{Field: "rules", Reason: err.Error()}
		}
		r.responses.set(responses)
	}
	r.engine.set(e)
	return nil
}

// check returns the errors that each statement has on its own.
func check(own []statement) error {
	var all []error
	for i := range own {
		var next *statement
		if i+1 < len(own) {
			next = &own[i+1]
		}
		if err := own[i].check(next); err != nil {
			all = append(all, own[i].locate(err))
		}
	}
	return errors.Join(all...)
}
