"""docs/security.md."""

from installation import Installation, token_in
from page import Section
from procedure import Group, expect, expect_words, procedure


def let_in(site: Installation, person: str, role: str):
    granted = site.type(f"arbiterctl access grant {person} --role {role}")
    site.type("arbiterctl access accept", f"{person}@laptop", answers=token_in(granted))


@procedure(Group.QUICK, "security#People")
def people(site: Installation, page: Section):
    colleague = "on-call@laptop"
    granted = site.type(page.command("access grant"))
    site.type(page.command("access accept"), colleague, answers=token_in(granted))
    site.type(page.command("access accept"), "eavesdropper@laptop", answers=token_in(granted), code=1)

    site.type('arbiterctl pause --reason "by the colleague"', colleague)
    expect_words(site.status()["pause"]["by"], "on-call")
    site.type("arbiterctl resume", colleague)
    site.type("arbiterctl mode observe", colleague, code=1)
    expect("the mode", site.status()["mode"], "act")

    site.type(page.command("access revoke"))
    site.type('arbiterctl pause --reason "after the revocation"', colleague, code=1)
    expect("the pause", site.status()["pause"], None)
    expect_words(site.type(page.command("access list")), "admin", "on-call")
