"""`arbiter-stack`: the work on a stack that needs the AWS credentials of a person. Begin with cli.py."""
