"""Converts a synthesized stack to a standalone Terraform module in HCL.

`source.py` reads the stack, `module_variables.py` substitutes variables in its JSON, `hcl.py` converts the JSON to HCL,
and `module_files.py` splits it into files. `protect_variable.py` connects the variable `protect` to the guards.
`inputs.py` makes the module read `aether.tfvars`. `module_scripts.py` adds the shell scripts and the README. `edits.py`
keeps what the user has changed in an earlier export.
"""
