# shellcheck shell=bash
# This page needs nothing but the program.
