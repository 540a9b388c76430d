"""The console in a real browser. test/accept/test_page*.py have the slower cases."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from browser import ENTER, ESCAPE, TAB
from browsing import send
from cluster import Environment
from tap import case, expect, expect_equal, run
from web_pages import HAS_TEXT, click_link, opened, take_pictures

PATIENCE_S = 60
OTHER_LEADER = """const leader = document.querySelector('#members li.leader h3')?.innerText;
    return leader !== arguments[0] && leader"""
DOWN = "\ue015"
HAS_FOCUS = "return document.activeElement.title === arguments[0]"


@case(timeout=180)
def chromium_shows_a_failover_and_the_lost_redundancy(env: Environment) -> None:
    cluster = env.cluster(size=3)
    leader = cluster.wait_leader()
    follower = next(server for server in cluster.servers if server is not leader)
    with opened(env, "http://%s/" % follower.http_address) as browser:
        browser.wait(HAS_TEXT, ".verdict", "survives the loss of 1 server", seconds=PATIENCE_S)
        shown = browser.wait(OTHER_LEADER, "", seconds=PATIENCE_S)
        leader.kill()
        browser.wait(OTHER_LEADER, shown, seconds=PATIENCE_S)
        browser.wait(HAS_TEXT, ".verdict.warning", "One more failure will stop writes",
                     seconds=PATIENCE_S)


@case(timeout=180)
def chromium_shows_a_document_as_a_tree(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    document = {"<img src=x>": 2**64 - 1, "jobs": [{"name": f"job-{n}"} for n in range(250)]}
    send(server, ["JSON.SET", "doc", "$", json.dumps(document)], "BF.ADD seen item")
    with opened(env, "http://%s/keys.html#key=doc" % server.http_address) as browser:
        def wait_for(place: str, text: str) -> None:
            browser.wait(HAS_TEXT, place, text, seconds=PATIENCE_S)

        for place, text in (("#list [data-id=doc] .pill", "JSON"), ("#list", "2 top-level values"),
                            ("#list [data-id=seen]", "Bloom filter"), (".tree", "<img src=x>"),
                            (".tree", str(2**64 - 1)), (".tree", "250 elements")):
            wait_for(place, text)
        expect(not browser.run("return !!document.querySelector('#value img')"), "no markup")
        browser.click("#path")
        browser.press(DOWN, DOWN, ENTER)
        wait_for(".branch", "job-99")
        browser.wait(HAS_FOCUS, "$.jobs")
        browser.press(TAB, ENTER)
        expect_equal(browser.run("return String(getSelection()).trim()"), "$.jobs", "the path")
        click_link(browser, ".branch .pager", "Last")
        wait_for(".branch", "job-249")
        click_link(browser, ".branch .tree", "249")
        wait_for(".branch .branch code", "$.jobs[249]")
        send(server, ["JSON.SET", "doc", "$.jobs[249].name", '"changed"'])
        wait_for(".branch .branch .tree", "changed")
        expect_equal(browser.low_contrast(), [], "texts with a low contrast")
        browser.press(ESCAPE)
        browser.wait("return document.querySelectorAll('.branch').length === 1")
        browser.click("#path")
        browser.press(*"jobs[7].name", ENTER)
        wait_for("#value > pre", "job-7")


@case(timeout=180)
def chromium_shows_suggestions_with_their_scores_and_payloads(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    send(server, "FT.SUGADD words Apple 2.5 PAYLOAD fruit")
    with opened(env, "http://%s/keys.html#key=words" % server.http_address) as browser:
        for place, text in (("#list", "suggestion dictionary"), (".rows td:nth-child(1)", "2.5"),
                            (".rows td:nth-child(2)", "Apple"), (".rows .summary", "fruit")):
            browser.wait(HAS_TEXT, place, text, seconds=PATIENCE_S)


@case(timeout=180)
def chromium_queries_an_index_and_follows_a_result_to_its_key(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    markup = "<img src=x>"
    with opened(env, "http://%s/search.html" % server.http_address) as browser:
        def wait_for(place: str, text: str) -> None:
            browser.wait(HAS_TEXT, place, text, seconds=PATIENCE_S)

        wait_for("#indexes", "There is no index")
        products = {n: {"name": f"{'Green tea' if n % 2 else 'Cup'} {markup}", "price": n,
                        "tags": ["new", "sale"], "embedding": [n, 1]} for n in range(60)}
        products[markup] = {"price": "free"}
        send(server, *(["JSON.SET", f"product:{n}", "$", json.dumps(product)]
                       for n, product in products.items()),
             "FT.CREATE products ON JSON SCHEMA $.name AS name TEXT $.price AS price NUMERIC "
             "$.tags[*] AS tags TAG $.embedding AS embedding VECTOR FLAT 6 TYPE FLOAT32 DIM 2 "
             "DISTANCE_METRIC L2", ["FT.CREATE", "z" + markup, "SCHEMA", "t", "TAG"],
             "FT.SYNUPDATE products drinks mate yerba")
        wait_for("#outcome", "1–20 of 60 matches")
        for place in ("#indexes", "#index .notice", "#results"):
            wait_for(place, markup)
        expect(not browser.run("return !!document.querySelector('main img')"), "no markup")
        browser.click("#query input")
        browser.press(*"tea @price:[10 60", ENTER)
        wait_for("#outcome .bad", "Syntax error")
        browser.press("]", ENTER)
        wait_for("#outcome", "1–20 of 25 matches")
        click_link(browser, "#results thead", "price")
        wait_for("#outcome", "by price")
        click_link(browser, "#pager", "Next")
        wait_for("#results tbody tr", "product:51")
        browser.click("#definition summary")
        wait_for("#command", "FT.SYNUPDATE products drinks mate yerba")
        take_pictures(env, browser, "search")
        click_link(browser, "#results", "Similar")
        wait_for("#outcome", "nearest neighbors of product:51")
        click_link(browser, "#results", "product:52")
        wait_for("#value .tree", "Cup")


if __name__ == "__main__":
    run()
