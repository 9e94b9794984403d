"""The command line, with one file for each group of commands. It only parses arguments and formats results."""
